"""What a failed boot set changed, by name, and how to undo an argument."""

from dataclasses import replace

import pytest

from tests.unit.core.changed import (
    BAD_FILE,
    FIRMWARE,
    INITRD,
    MODULE,
    NEW_KERNEL,
    arguments,
    differing,
)
from tests.unit.core.trial.samples import GOOD
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change
from trialboot.core.update.suspects import (
    BootSetDifferences,
    advise_on_suspect_kernel_arguments,
    compare_boot_sets,
    compare_releases,
    differs_only_in_kernel,
    find_suspects,
    list_names_of_differences,
    mentions_change,
)

UNUSED = make_change(ChangeKind.FIRMWARE_UNUSED, "wifi.bin", "absent", "new", ChangeRisk.NOTICE)


@pytest.mark.parametrize(
    ("changes", "names"),
    [
        ([arguments("ro a=1")], ["argument a=1 (new)", "argument quiet (removed)"]),
        ([arguments("quiet ro")], ["the order of the kernel's arguments"]),
        ([UNUSED, INITRD, FIRMWARE], ["firmware e100/d102e_ucode.bin.zst"]),
        ([INITRD, UNUSED], ["firmware wifi.bin (new)", "initrd of 6.1"]),
        ([MODULE, NEW_KERNEL], ["kernel 6.1 → 6.12", "module ice: as loaded → rebuilt"]),
        (compare_releases("", "6.12"), ["kernel 6.12"]),
        (compare_releases("6.1", "6.1"), []),
    ],
)
def test_differences_are_named(changes: list[Change], names: list[str]) -> None:
    assert list_names_of_differences(differing(*changes)) == names


def test_only_another_release_counts_as_only_the_kernel() -> None:
    assert differs_only_in_kernel(differing(NEW_KERNEL))
    assert not differs_only_in_kernel(differing(NEW_KERNEL, MODULE))


def test_boot_sets_alone_show_which_parts_differ() -> None:
    good = replace(GOOD.boot_set, release="6.1")
    tried = replace(good, modules="other", firmware="other")
    assert list_names_of_differences(differing(*compare_boot_sets(good, tried))) == [
        "firmware files",
        "module files",
    ]
    assert compare_boot_sets(good, replace(good, release="6.12", modules="x")) == (NEW_KERNEL,)


@pytest.mark.parametrize(
    ("line", "change", "is_named"),
    [
        (BAD_FILE, FIRMWARE, True),
        ("cannot load e100/d102e_ucode.bin.old", FIRMWARE, False),
        ("too many open files", replace(FIRMWARE, subject="files"), False),
        ("ice: Unknown symbol x", MODULE, True),
        ("no such device", MODULE, False),
        ("Module xt_statistic is blacklisted", arguments("module_blacklist=a,xt-statistic"), True),
        ("ixgbe: `x' invalid for parameter `max_vfs'", arguments("ixgbe.max_vfs=x"), True),
        ("pci 0000:00:01.0: failed to assign", arguments("pci=noaer"), False),
        ("release failed", NEW_KERNEL, False),
    ],
)
def test_error_names_a_change(line: str, change: Change, *, is_named: bool) -> None:
    assert mentions_change(line, change) is is_named


def test_named_file_clears_the_kernel_but_named_module_does_not() -> None:
    changes = NEW_KERNEL, FIRMWARE, MODULE
    assert find_suspects(differing(*changes, error=BAD_FILE)) == [FIRMWARE]
    assert find_suspects(differing(*changes, error="ice: no")) == [MODULE, NEW_KERNEL]


def test_advice_undoes_the_arguments() -> None:
    change = arguments("ro a=1")
    assert advise_on_suspect_kernel_arguments(differing(change)).startswith(
        "remove «a=1» and restore «quiet» "
    )
    assert advise_on_suspect_kernel_arguments(differing(change, NEW_KERNEL)).startswith(
        "to test whether the arguments are"
    )
    assert not advise_on_suspect_kernel_arguments(differing(change, FIRMWARE, error=BAD_FILE))


def with_panic(*others, reasons=(), line="ro panic=10"):
    changes = (make_change(ChangeKind.COMMAND_LINE, "command line", "ro", line), *others)
    return BootSetDifferences(release="2", changes=changes, until="", reasons=reasons)


def test_panic_argument_is_left_out_beside_another_change():
    kernel = make_change(ChangeKind.KERNEL_SWITCHED, "release", "1", "2")
    assert list_names_of_differences(with_panic(kernel)) == ["kernel 1 → 2"]
    assert advise_on_suspect_kernel_arguments(with_panic(kernel)) == ""
    assert advise_on_suspect_kernel_arguments(with_panic(line="ro a panic=10")).startswith(
        "remove «a» where"
    )


def test_panic_argument_alone_is_undone_only_after_a_boot_without_a_verdict():
    assert "remove «panic=10»" in advise_on_suspect_kernel_arguments(with_panic())
    checked = with_panic(reasons=("link a is gone",))
    assert advise_on_suspect_kernel_arguments(checked).startswith("panic= cannot cause this")
    assert list_names_of_differences(checked) == ["argument panic=10 (new)"]
    assert (
        advise_on_suspect_kernel_arguments(BootSetDifferences(release="2", changes=(), until=""))
        == ""
    )
