"""Whether a node does its work in a soak, and what follows if it does not."""
