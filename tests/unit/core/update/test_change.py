"""Long lists of changes are shortened."""

from trialboot.core.shared_terms import Risk
from trialboot.core.update.change import (
    MAX_OF_A_KIND,
    Change,
    Kind,
    limit_changes_per_kind,
    make_change,
)

KERNEL = make_change(Kind.KERNEL_SWITCHED, "kernel", "6.1", "6.2")


def files(count: int, kind: Kind, risk: Risk) -> tuple[Change, ...]:
    return tuple(
        make_change(kind, f"{number}.bin", "absent", "new", risk) for number in range(count)
    )


def test_change_list_within_limit_is_not_truncated() -> None:
    rows = (*files(MAX_OF_A_KIND, Kind.FIRMWARE_UNUSED, Risk.NOTICE), KERNEL)
    assert limit_changes_per_kind(rows) == rows


def test_changes_beyond_limit_are_summarized_in_one_row() -> None:
    unused = files(MAX_OF_A_KIND + 7, Kind.FIRMWARE_UNUSED, Risk.NOTICE)
    *listed, rest = limit_changes_per_kind((KERNEL, *unused))
    assert listed == [KERNEL, *unused[:MAX_OF_A_KIND]]
    assert (rest.subject, rest.kind, rest.risk) == ("7 more", Kind.FIRMWARE_UNUSED, Risk.NOTICE)


def test_truncation_keeps_dangerous_change() -> None:
    (lost,) = files(1, Kind.FIRMWARE_USED, Risk.DANGER)
    rows = (*files(MAX_OF_A_KIND + 1, Kind.FIRMWARE_USED, Risk.CAUTION), lost)
    assert limit_changes_per_kind(rows)[0] == lost
