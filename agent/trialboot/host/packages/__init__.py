"""The package managers' databases and simulations."""
