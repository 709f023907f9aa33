"""The boot store: keeps whole boot sets, so that the known-good survives when packages replace it.

Kernel and initrd are below /boot, where the loader reads them. The firmware tree and the module
tree are hard links on the file system of /lib/firmware and /lib/modules. The folder below /boot is
renamed into place last, so a boot set that has one is complete.
"""
