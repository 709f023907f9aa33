"""The kernel's eBPF programs, its modules and its compressed files."""
