"""What one poll of the board decides, and when the next one is due."""
