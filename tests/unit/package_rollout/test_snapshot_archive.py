"""Which snapshots may have a previous version, and the commands that add them."""

from datetime import datetime

import pytest

from tests.unit.core.packages.changed_packages import row
from trialboot.core.timestamp import add_seconds, to_timestamp
from trialboot.package_rollout.repair.apt_answers import ListedVersion, PackageIndex
from trialboot.package_rollout.repair.snapshot_archive import (
    build_commands_to_add,
    list_snapshots,
    list_times_when_listed,
    parse_dpkg_log,
)

AT, DAY = "2025-02-01T06:30:00Z", 86400
UBUNTU = "https://snapshot.ubuntu.com/ubuntu/20250201T063000Z"
DEBIAN = "http://snapshot.debian.org/archive/debian{}/20250201T063000Z"


def index(suite, origin="Ubuntu", site="http://ports.invalid/ubuntu-ports", component="universe"):
    return PackageIndex(site=site, suite=suite, component=component, origin=origin)


def snapshots(*homes, versions="22", indexes=(), times=(AT,)):
    listed = [ListedVersion(version=x, index=y) for x, y in zip(versions, homes, strict=False)]
    return list_snapshots(row("runc"), listed, [*homes, *indexes], times)


def test_ubuntu_gets_the_pockets_that_drop_versions_and_that_the_host_follows():
    others = map(index, ("jammy", "jammy-security", "jammy-backports"))
    (found,) = snapshots(index("jammy-updates"), indexes=others)
    assert found.lines == [
        f"deb [check-valid-until=no] {UBUNTU}/ jammy-{pocket} universe"
        for pocket in ("updates", "security")
    ]


def test_debian_has_its_security_updates_in_another_archive():
    (found,) = snapshots(
        index("bookworm-security", "Debian"), indexes=[index("bookworm", "Debian")]
    )
    assert [x[:2] for x in found.sources] == [
        (DEBIAN.format("-security"), "bookworm-security"),
        (DEBIAN.format(""), "bookworm"),
    ]


@pytest.mark.parametrize(
    "home",
    [
        index("jammy-apps-security", "UbuntuESMApps"),
        index("jammy", "LP-PPA-someone"),
        index("./", "Debian"),
        index("jammy", component=""),
    ],
)
def test_package_of_any_other_archive_has_no_snapshot(home):
    assert snapshots(home, index("jammy"), versions="20") == []


UPDATES, ESM = index("jammy-updates"), index("jammy-infra-security", "UbuntuESM")
PPA = index("jammy", "LP-PPA-someone")


@pytest.mark.parametrize(
    ("before", "listed", "suites"),
    [
        ("1-1ubuntu0.1", {"1-1ubuntu0.2+esm1": ESM, "1-1ubuntu0.2": UPDATES}, ["jammy-updates"]),
        ("1-1ubuntu0.1", {"1-1ubuntu0.1+esm1": ESM, "1-1ubuntu0.2": UPDATES}, ["jammy-updates"]),
        ("1-1ubuntu0.1", {"2-1": PPA, "1-1ubuntu0.2": UPDATES}, ["jammy-updates"]),
        ("1-1ubuntu0.2+esm1", {"1-1ubuntu0.2+esm2": ESM, "1-1ubuntu0.2": UPDATES}, []),
        ("1-1ubuntu0.1+esm1", {"1-1ubuntu0.2": UPDATES}, []),
        ("1-1~ppa1", {"1-1ubuntu0.2": UPDATES}, []),
        ("1-1", {"1-2": PPA, "2-1ubuntu0.1": UPDATES}, []),
        ("1-1", {"2-1ubuntu0.1": UPDATES, "2-1": index("jammy")}, []),
        (
            "2-1~bpo22.04.1",
            {"3-1": PPA, "2-2~bpo22.04.1": index("jammy-backports"), "1-1ubuntu0.2": UPDATES},
            ["jammy-backports", "jammy-updates"],
        ),
    ],
)
def test_archive_is_chosen_by_where_the_previous_version_can_be(before, listed, suites):
    versions = [ListedVersion(version=x, index=y) for x, y in listed.items()]
    changed = row("runc", before, after=next(iter(listed)))
    found = list_snapshots(changed, versions, [*listed.values()], [AT])
    assert [suite for each in found for _, suite, _ in each.sources] == suites


def test_package_that_has_moved_is_looked_for_in_both_components():
    (found,) = snapshots(index("jammy-updates", component="main"), index("jammy"), versions="20")
    assert found.lines == [f"deb [check-valid-until=no] {UBUNTU}/ jammy-updates main universe"]


def test_installed_version_that_is_no_longer_listed_is_placed_by_its_successor():
    assert snapshots(index("jammy-updates"), versions="3")
    assert snapshots() == []


def test_no_time_is_before_ubuntus_first_snapshot():
    found = snapshots(
        index("jammy-updates"), times=("2022-05-01T00:00:00Z", "2022-04-01T00:00:00Z")
    )
    assert [each.at for each in found] == ["2023-03-02T00:00:00Z"]


def test_pin_comes_first_and_nothing_is_added_twice():
    (found,) = snapshots(index("jammy-updates"), index("jammy-security"))
    pin, *lines, update = build_commands_to_add(found, "", [])
    assert ("Pin-Priority: 1'" in pin, len(lines), update) == (True, 2, "apt-get update")
    fetched = [index("jammy-updates", site=UBUNTU)]
    assert build_commands_to_add(found, found.lines[0], fetched) == (lines[1], update)
    assert (found.is_fetched(fetched), found.is_fetched([index("jammy")])) == (True, False)


def test_host_that_lives_on_a_snapshot_gets_no_pin():
    own = index("jammy-updates", site="https://snapshot.ubuntu.com/ubuntu/20250601T000000Z")
    (found,) = snapshots(own)
    assert "Pin" not in "".join(build_commands_to_add(found, "", [own]))


def local(text):
    return to_timestamp(datetime.fromisoformat(text).astimezone())


CAME, WENT = "2025-02-01 06:30:00", "2025-05-03 06:00:00"
UPGRADED = f"{WENT} upgrade runc:amd64 1 2\n2025-05-03 07:00:00 upgrade runc:amd64 2 1\n"


def test_version_is_looked_for_when_it_was_installed():
    log = f"{UPGRADED}{CAME} install runc:amd64 <none> 1\n2025-01-01 00:00:00 upgrade a:all 0 1\n"
    assert list_times_when_listed(parse_dpkg_log(log), row("runc"), AT) == [
        local(CAME),
        add_seconds(local(CAME), -DAY),
        add_seconds(local(WENT), -DAY),
    ]


def test_version_of_unknown_age_is_looked_for_before_its_upgrade():
    log = parse_dpkg_log(f"x y install runc:amd64 0 1\n{UPGRADED}")
    found = list_times_when_listed(log, row("runc"), AT)
    assert found == [add_seconds(local(WENT), -days * DAY) for days in (1, 7, 30, 120)]


def test_times_without_a_log_stay_the_same_all_day():
    early, late = (list_times_when_listed({}, row("a"), x) for x in (AT, add_seconds(AT, 3600)))
    assert early == late
