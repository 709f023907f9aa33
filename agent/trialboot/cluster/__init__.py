"""Clients for the API server, with the credential of this node's kubelet, and for FleetLock."""
