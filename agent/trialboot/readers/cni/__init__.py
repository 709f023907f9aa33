"""Reads the CNI of this node: its configuration, its agents, and the errors in their logs.

Other programs write these files, so they may be links, pipes or endless, and may contain any
bytes. Each is read up to a limit and without blocking, and invalid content is left out.
"""
