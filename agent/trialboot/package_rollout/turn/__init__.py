"""A node's turn for an upgrade, from the board's yes to the end of its soak."""
