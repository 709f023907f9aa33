"""Checks links, routes, eBPF programs, the CNI's agents and the answers to pings."""
