"""The next step of a repair, and each reason for which a suspect gets no command."""

from dataclasses import dataclass, field, replace

import pytest

from tests.unit.core.packages.changed_packages import k3s, row
from trialboot.core.packages.package_changes import group_by_source
from trialboot.package_rollout.repair.apt_answers import (
    ListedVersion,
    PackageIndex,
    SimulatedInstall,
)
from trialboot.package_rollout.repair.repair_progress import RepairProgress
from trialboot.package_rollout.repair.repair_step import (
    AddSnapshot,
    AwaitVerdict,
    DowngradeByHand,
    FetchSnapshot,
    NoSuspectLeft,
    RebootAfterDowngrade,
    choose_repair_step,
    plan_reinstall,
)
from trialboot.package_rollout.suspect_packages import ChangedPackages

APT = "apt-get install --allow-downgrades --no-remove"
UPDATES = PackageIndex(site="m", suite="jammy-updates", component="main", origin="Ubuntu")
RUNC = (row("runc"), row("runc-doc", source="runc"))
DOWN = (row("runc", "2", "1"),)
TIMES = ("2025-02-01T00:00:00Z", "2025-01-01T00:00:00Z")


@dataclass
class Apt:
    """Lists both versions of all packages but the `dropped`. `plans` are by the arguments."""

    dropped: tuple = ()
    cached: tuple = ()
    replaces: str = ""
    plans: dict = field(default_factory=dict)
    indexes: list = field(default_factory=lambda: [UPDATES])
    added: str = ""

    def list_indexes(self):
        return self.indexes

    def list_versions(self, row):
        versions = "3" if row.name in self.dropped else "12"
        return [ListedVersion(version=x, index=self.indexes[0]) for x in versions]

    def find_cached_file(self, row):
        return f"/{row.name}.deb" if row.name in self.cached else ""

    def read_replaces(self, rows):
        return self.replaces if rows[0].name == "runc" else ""

    def simulate_install(self, arguments):
        names = frozenset(
            word.strip("/").partition("=")[0].removesuffix(".deb") for word in arguments
        )
        return self.plans.get(" ".join(arguments), SimulatedInstall(installed=names))

    def list_times_when_listed(self, _row):
        return TIMES

    def read_snapshot_sources(self):
        return self.added


def suspects(*rows, why=""):
    return RepairProgress(
        changed=ChangedPackages(others=group_by_source(rows), why_incomplete=why)
    )


def after_downgrade(*left, down=DOWN, **other):
    found = {"tried": frozenset({"runc"}), "downgraded": group_by_source(down), **other}
    return replace(suspects(*left), **found)


def test_only_the_first_suspect_is_downgraded_with_all_its_packages():
    step, skipped = choose_repair_step(suspects(*RUNC, row("libc6")), Apt())
    assert (step.command, skipped) == (f"{APT} runc=1 runc-doc=1", [])


def test_file_in_apts_cache_stands_for_a_version_that_is_not_listed():
    step, _ = choose_repair_step(suspects(*RUNC), Apt(dropped=("runc",), cached=("runc",)))
    assert step.command == f"{APT} /runc.deb runc-doc=1"


def test_downgrade_is_judged_then_booted_then_followed_by_the_next():
    progress = after_downgrade(row("new", ""), row("tzdata"), has_rebooted=False)
    assert choose_repair_step(progress, Apt(), is_verdict_due=True)[0] == AwaitVerdict()
    assert choose_repair_step(progress, Apt())[0] == RebootAfterDowngrade(progress.downgraded)
    for step, _ in (
        choose_repair_step(replace(progress, has_rebooted=True), Apt()),
        choose_repair_step(progress, Apt(), needs_reboot=False),
    ):
        assert step.command == f"{APT} tzdata=1"


def test_downgrades_can_be_undone_unless_they_have_ended_an_earlier_failure():
    progress = after_downgrade(down=(*DOWN, row("sed", "2", "1")), bad=frozenset({("sed", "2")}))
    assert choose_repair_step(progress, Apt())[0] == NoSuspectLeft()
    assert plan_reinstall(progress.in_vain, Apt()).command == "apt-get install --no-remove runc=2"


@pytest.mark.parametrize(
    ("apt", "other"),
    [
        (Apt(dropped=("runc",)), {}),
        (Apt(plans={"runc=2": SimulatedInstall(removed=frozenset("a"))}), {}),
        (Apt(plans={"runc=2": SimulatedInstall()}), {}),
        (Apt(), {"down": ()}),
        (Apt(), {"down": (row("runc", "2", "1"), row("old", "", "1", source="runc"))}),
    ],
)
def test_downgrade_stays_if_it_cannot_be_undone(apt, other):
    assert plan_reinstall(after_downgrade(**other).downgraded, apt) is None


def test_command_that_was_just_run_is_not_printed_again():
    apt = Apt(plans={"runc=1": SimulatedInstall()})
    assert choose_repair_step(suspects(row("runc")), apt)[0] == AwaitVerdict()


def plan(**facts):
    sets = {key: value if key == "error" else frozenset(value) for key, value in facts.items()}
    return Apt(plans={"runc=1": SimulatedInstall(**sets)})


@pytest.mark.parametrize(
    ("rows", "apt", "why"),
    [
        ([row("runc-new", "", source="runc")], Apt(), "runc-new was newly installed"),
        ([row("linux-image-a", source="runc")], Apt(), "linux-image-a belongs to a kernel"),
        ([row("old", "1", "")], Apt(replaces="old"), "old was removed"),
        ([], plan(removed="abcde"), "apt would remove a, b, c and 2 more"),
        ([row("a", "")], plan(removed="a"), "apt would remove a"),
        ([], plan(installed=["runc", "a"]), "apt would also install a"),
        ([], plan(error="no", unmet=["runc", "a"]), "it does not fit the installed a"),
        ([], plan(error="no"), "apt says: no"),
        (
            [],
            Apt(dropped=("runc",), indexes=[PackageIndex(site="m")]),
            "no snapshot archive is known",
        ),
    ],
)
def test_unsafe_suspect_is_skipped_with_its_reason(rows, apt, why):
    step, skipped = choose_repair_step(suspects(row("runc"), row("tzdata"), *rows), apt)
    assert step.command == f"{APT} tzdata=1"
    assert [(name, why in reason) for name, reason in skipped] == [("runc", True)]


@pytest.mark.parametrize(
    ("before", "after", "is_skipped"), [("2", "1", True), ("2", "3", True), ("1", "2", False)]
)
def test_suspect_is_not_put_back_to_a_version_that_has_failed(before, after, is_skipped):
    progress = replace(suspects(row("runc", before, after)), bad=frozenset({("runc", "2")}))
    step, skipped = choose_repair_step(progress, Apt())
    assert isinstance(step, NoSuspectLeft) is is_skipped
    assert skipped == [("runc", "runc 2 has failed on this node")] * is_skipped


def test_incomplete_list_gives_no_command():
    step, skipped = choose_repair_step(suspects(row("runc"), why="unread"), Apt())
    assert (step, skipped) == (NoSuspectLeft(), [("runc", "the list of changes is incomplete")])


@pytest.mark.parametrize(
    "apt", [Apt(replaces="a"), plan(removed="a"), plan(error="no", unmet="a")]
)
def test_suspect_that_is_tied_to_another_one_takes_it_along(apt):
    step, _ = choose_repair_step(suspects(row("runc"), row("b"), row("a")), apt)
    assert step.command == f"{APT} runc=1 a=1"


def test_each_snapshot_is_added_and_fetched_once_and_then_the_next_suspect_follows():
    progress, apt = suspects(*RUNC, row("tzdata")), Apt(dropped=("runc-doc",))
    for at in TIMES:
        step, _ = choose_repair_step(progress, apt)
        assert (type(step), step.snapshot.at) == (AddSnapshot, at)
        apt.added += "\n".join(step.snapshot.lines)
        assert choose_repair_step(progress, apt)[0] == FetchSnapshot(step.source)
        apt.indexes.append(replace(UPDATES, site=step.snapshot.sources[0][0]))
    step, [(_, why)] = choose_repair_step(progress, apt)
    assert (step.command, "the snapshots lack it too" in why) == (f"{APT} tzdata=1", True)


def test_dnf_gets_one_suspect_unless_any_package_came_or_went():
    runc, other = (row(name, architecture="x86_64") for name in ("runc", "a"))
    assert (
        choose_repair_step(suspects(runc, other), None)[0].command == "dnf install runc-1.x86_64"
    )
    assert choose_repair_step(suspects(runc, replace(other, after="")), None)[0] == NoSuspectLeft()
    progress = after_downgrade(down=[replace(runc, before="2", after="1")])
    assert choose_repair_step(progress, None)[0] == NoSuspectLeft()
    assert plan_reinstall(progress.downgraded, None).command == "dnf install runc-2.x86_64"


@pytest.mark.parametrize("apt", [Apt(), None], ids=["apt", "dnf"])
def test_k3s_is_downgraded_and_installed_again_without_a_command(apt):
    progress = suspects(k3s(), *RUNC)
    assert choose_repair_step(progress, apt)[0] == DowngradeByHand(progress.untried[0])
    assert plan_reinstall(after_downgrade(down=(k3s("v2.0", "v1.0"),)).downgraded, apt) is None


def test_k3s_is_not_led_back_to_a_version_that_has_failed():
    progress = replace(suspects(k3s("v2.0", "v1.0")), bad=frozenset({("k3s", "v2.0")}))
    skipped = [("k3s", "k3s v2.0 has failed on this node")]
    assert choose_repair_step(progress, Apt()) == (NoSuspectLeft(), skipped)


def test_runtime_that_no_package_has_installed_never_joins_a_command_of_apt():
    apt = Apt(plans={"runc=1": SimulatedInstall(removed=frozenset({"containerd"}))})
    _, skipped = choose_repair_step(suspects(row("runc"), k3s(name="containerd")), apt)
    assert skipped == [("runc", "apt would remove containerd")]


def test_changed_package_that_is_no_suspect_gets_no_downgrade():
    progress = replace(suspects(row("tzdata"), row("runc")), suspects=frozenset({"runc"}))
    assert choose_repair_step(progress, Apt())[0].command == f"{APT} runc=1"
