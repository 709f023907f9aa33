"""Which node may try an update, what it reports then, and which node rolls back."""
