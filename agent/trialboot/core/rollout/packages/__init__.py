"""What a node knows of its own package runs: their failures, and its turn for an upgrade."""
