"""Checks the host's devices, mounts and kernel, and judges the operator's checks."""
