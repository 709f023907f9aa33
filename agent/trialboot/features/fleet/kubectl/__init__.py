"""Implements `kubectl trialboot`, which runs on an administrator's machine.

`packaging/build-kubectl-plugin` packs this package and all that it imports into one file. So it
may import no library, and nothing that reads or changes a node.
"""
