"""How the stored parts of a failed update are named."""

import pytest

from trialboot.core.update.suspects import (
    BootSetDifferences,
    describe_update_parts_as_changes,
    list_names_of_differences,
)


@pytest.mark.parametrize(
    ("part", "name"),
    [
        ("argument a=1", "argument a=1 (new)"),
        ("no argument quiet", "argument quiet (removed)"),
        ("kernel 6.1 #2 SMP", "image of the kernel"),
        ("firmware a b.bin 12ab", "firmware a b.bin"),
        ("firmware ice.pkg gone", "firmware ice.pkg (gone)"),
        ("microcode cpu 0x2", "microcode cpu"),
        ("module zfs 2.4", "module zfs: ? → 2.4"),
        ("no module zfs", "module zfs: present → missing"),
        ("modules 6.1 12ab", "module files"),
        ("devicetree 12ab", "device tree"),
        ("initrd 6.1 12ab", "initrd of 6.1"),
    ],
)
def test_each_part_is_named_without_its_digest(part, name):
    changes = tuple(describe_update_parts_as_changes([part]))
    assert list_names_of_differences(
        BootSetDifferences(release="6.1", changes=changes, until="")
    ) == [name]
