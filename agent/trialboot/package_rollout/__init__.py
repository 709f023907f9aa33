"""The rollout of packages, as pure rules. None of it reboots a node or writes its boot loader.

`core.packages` supplies the journal of package runs, and `features.fleet.rules.packages` decides
among the nodes on the board.
"""
