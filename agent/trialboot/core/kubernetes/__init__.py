"""What the API server's objects mean for a node: its pods, its drain and its volumes."""
