"""From dpkg's lists of files, through the snapshot, to the run in the journal."""

from pathlib import Path

import pytest

from tests.unit.scenarios.node import OLD, furnish
from tests.unit.screens.life import Life
from trialboot.core.basic_host_facts import Package
from trialboot.daemon.package_runs import PackageRuns
from trialboot.records.next_and_past_boot_records import NEXT_BOOT
from trialboot.records.package_records import CONTENTS
from trialboot.snapshot.package_contents import record_package_contents
from trialboot.workers import snapshot

RULE = "/lib/udev/rules.d/60-a.rules"
HOOK = "/usr/share/initramfs-tools/hooks/mdadm"


def install(node: Life, version: str, files: dict[str, str]) -> tuple[str, ...]:
    """Install packages with one file each, and return those with settings of the last run."""
    for name, path in files.items():
        node.packages[name.partition(":")[0]] = version
        node.write(f"/var/lib/dpkg/info/{name}.list", f"/.\n{path}\n")
    node.write_packages()
    snapshot.work(node.host)
    runs = PackageRuns(node.host, node.boot)
    runs.reconcile_with_snapshot(NEXT_BOOT.load(node.host), node.host.timestamp())
    return runs.journal[-1].with_settings if runs.journal else ()


@pytest.fixture
def node(tmp_path: Path) -> Life:
    made = Life(tmp_path)
    furnish(made, OLD)
    made.menu(OLD)
    made.restart()
    return made


def test_run_names_the_packages_that_bring_or_take_away_a_setting(node: Life) -> None:
    files = {"drops": RULE, "goes": RULE, "libstays:amd64": RULE, "plain": "/a"}
    assert install(node, "1", files) == ("drops", "goes", "libstays")
    del node.packages["goes"]
    assert install(node, "2", {"drops": "/a", "plain": "/a"}) == ("drops", "goes")
    assert install(node, "3", {"drops": "/a"}) == ()
    assert [each.package.name for each in CONTENTS.load(node.host)] == ["libstays"]


def test_node_from_an_older_release_searches_all_its_packages(node: Life) -> None:
    install(node, "1", {"drops": RULE})
    CONTENTS.remove(node.host)
    install(node, "1", {})
    assert install(node, "2", {"drops": "/a"}) == ("drops",)


def test_record_of_0_11_0_keeps_its_settings_and_all_packages_are_searched(node: Life) -> None:
    install(node, "1", {"drops": RULE, "mdadm": HOOK})
    CONTENTS.save(node.host, (Package(name="drops", architecture="amd64", version="1"),))
    assert install(node, "2", {"drops": "/a"}) == ("drops",)
    assert [x.package.name for x in CONTENTS.load(node.host) if x.has_initrd_hook] == ["mdadm"]


def test_snapshot_at_rest_reads_no_list_of_files(node: Life) -> None:
    install(node, "1", {"mdadm": HOOK})
    before = CONTENTS.load(node.host)
    node.write("/var/lib/dpkg/info/mdadm.list", f"{RULE}\n")
    install(node, "1", {})
    assert CONTENTS.load(node.host) == before


def test_run_names_its_services_and_what_goes_into_the_initrd(node: Life) -> None:
    install(node, "1", {"mdadm": HOOK, "haproxy": "/lib/systemd/system/haproxy.service"})
    run = PackageRuns(node.host, node.boot).journal[-1]
    assert (run.services, run.in_initrd) == ((("haproxy.service", "haproxy"),), ("mdadm",))


def test_search_that_fails_leaves_no_record_so_that_it_is_repeated(node: Life) -> None:
    assert CONTENTS.load(node.host) == ()
    node.host.path("/var/lib/dpkg/status").unlink()
    record_package_contents(node.host, (), [Package(name="a", architecture="", version="1")])
    assert CONTENTS.load(node.host) is None
