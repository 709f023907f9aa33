"""Says how much room is needed, counted in kernels with their initrds or in firmware trees."""

from typing import Final

SETS_FOR_PACKAGE_RUN: Final = 2
"""A new kernel, and the draft of an initrd that is rebuilt beside the old one."""
SETS_KEPT: Final = 2
"""The known-good and a candidate. The previous known-good is deleted if its room is needed."""
FIRMWARE_TREES_KEPT: Final = 3
"""Those of the known-good, the previous one, and a waiting update that a package run replaces."""
