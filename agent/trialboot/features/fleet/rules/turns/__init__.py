"""What limits every turn, whatever it is for: the budget, the servers and the storage."""
