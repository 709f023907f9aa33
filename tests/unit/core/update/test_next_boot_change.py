"""Long lists of changes are shortened."""

from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.next_boot_change import (
    MAX_OF_A_KIND,
    Change,
    ChangeKind,
    limit_changes_per_kind,
    make_change,
)

KERNEL = make_change(ChangeKind.KERNEL_SWITCHED, "kernel", "6.1", "6.2")


def files(count: int, kind: ChangeKind, risk: ChangeRisk) -> tuple[Change, ...]:
    return tuple(
        make_change(kind, f"{number}.bin", "absent", "new", risk) for number in range(count)
    )


def test_change_list_within_limit_is_not_truncated() -> None:
    rows = (*files(MAX_OF_A_KIND, ChangeKind.FIRMWARE_UNUSED, ChangeRisk.NOTICE), KERNEL)
    assert limit_changes_per_kind(rows) == rows


def test_changes_beyond_limit_are_summarized_in_one_row() -> None:
    unused = files(MAX_OF_A_KIND + 7, ChangeKind.FIRMWARE_UNUSED, ChangeRisk.NOTICE)
    *listed, rest = limit_changes_per_kind((KERNEL, *unused))
    assert listed == [KERNEL, *unused[:MAX_OF_A_KIND]]
    assert (rest.subject, rest.kind, rest.risk) == (
        "7 more",
        ChangeKind.FIRMWARE_UNUSED,
        ChangeRisk.NOTICE,
    )


def test_truncation_keeps_dangerous_change() -> None:
    (lost,) = files(1, ChangeKind.FIRMWARE_USED, ChangeRisk.DANGER)
    rows = (*files(MAX_OF_A_KIND + 1, ChangeKind.FIRMWARE_USED, ChangeRisk.CAUTION), lost)
    assert limit_changes_per_kind(rows)[0] == lost
