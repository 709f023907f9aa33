"""Which node may install package versions or boot with them, and what it reports."""
