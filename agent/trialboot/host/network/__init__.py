"""Netlink, network namespaces and sockets."""
