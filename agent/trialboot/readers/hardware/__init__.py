"""Reads interfaces and device firmware: one module for each source, collected by `inventory`."""
