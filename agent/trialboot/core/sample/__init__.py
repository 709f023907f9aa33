"""Defines what one sample shows of the network, the cluster and the host."""
