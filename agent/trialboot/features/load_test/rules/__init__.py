"""Parses compiled eBPF objects, and judges whether a kernel accepts them."""
