"""Reboots for a new libc under kured: a healthy one, and one that breaks the runtime."""

import json
import re

import pytest

from tests.system import toys
from tests.system.cluster import faults
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import TRYING, Cluster
from tests.system.toys import Toy

pytestmark = pytest.mark.long

RUNTIME = "runc-toy"
# Like a real runtime's package, the good version takes effect when it is installed.
GOOD = Toy(RUNTIME, scripts={"postinst": "umount /usr/local/sbin 2>/dev/null || true"})
BAD = Toy(RUNTIME, files=faults.userspace_with(faults.NO_CONTAINER_STARTS).files)
AS_LIBC_DOES = "echo restart >/run/reboot-required; echo libc6 >>/run/reboot-required.pkgs"


def publish_runtime(cluster: Cluster, name: str) -> None:
    """Give a node a repository with both versions, and install the good one."""
    node = cluster.nodes[name]
    folder = node.place / "srv/runtime"
    toys.pack(GOOD, "1.0", folder)
    toys.pack(BAD, "2.0", folder)
    toys.write_index(folder)
    sources = node.place / "etc/apt/sources.list.d/runtime.list"
    sources.write_text("deb [trusted=yes] file:/srv/runtime ./\n")
    only = ("-o", f"Dir::Etc::SourceList=/{sources.relative_to(node.place)}")
    options = (*only, "-o", "Dir::Etc::SourceParts=-", "--no-list-cleanup")
    node.machine.run(("apt-get", "-q", *options, "update"))
    node.install(f"{RUNTIME}=1.0")


def ask_for_reboot(cluster: Cluster, name: str) -> None:
    cluster.nodes[name].machine.run(("sh", "-c", AS_LIBC_DOES))


def seconds_out_of_service(cluster: Cluster, kured: Kured, name: str) -> float:
    """Let kured reboot a node, and return the seconds from the order to the uncordon."""
    kured.reboot(name)
    cluster.wait(f"{name} is back", lambda: not cluster.is_cordoned(name), timeout=400)
    assert cluster.outcome(name) == "sound", "it was uncordoned before its verdict"
    kured.wait_until_unlocked()
    return cluster.seconds_between(f"{name} is drained", f"{name} is back")


def compare_plain_reboot_with_trial(cluster: Cluster, kured: Kured) -> None:
    """Reboot n1 for a kernel and then for libc, and print how long each took."""
    release = cluster.new_release()
    cluster.install("n1", toys.kernel(release))
    cluster.wait_until_armed(["n1"], release)
    trial = seconds_out_of_service(cluster, kured, "n1")
    ask_for_reboot(cluster, "n1")
    plain = seconds_out_of_service(cluster, kured, "n1")
    print(f"out of service: {trial:.0f} s for a good trial, {plain:.0f} s for a plain reboot")


def break_first_node(cluster: Cluster, kured: Kured) -> None:
    """Install the bad runtime everywhere, and let kured begin with n1."""
    kured.rebooted.clear()
    for name in TRYING:
        cluster.nodes[name].install(f"{RUNTIME}=2.0")
        ask_for_reboot(cluster, name)
    kured.reboot("n1")
    kured.open_window(*TRYING)
    cluster.wait("n1 is broken", lambda: cluster.nodes["n1"].state().get("broken"), timeout=700)
    cluster.wait("the board knows", lambda: '"unwell": true' in _entry(cluster, "n1"))
    cluster.sleep(60)


def read_what_to_undo(cluster: Cluster) -> str:
    """Check that every answer names the package, and return the command that `why` prints."""
    status = cluster.type("kubectl trialboot status; kubectl trialboot why n1")
    events = cluster.type("kubectl get events --field-selector reason=NetworkWorse")
    why = cluster.nodes["n1"].ask("why")[1]
    print(status, events, why, sep="\n")
    assert "n1 is broken" in status
    assert all(f"{RUNTIME} 1.0 → 2.0" in " ".join(x.split()) for x in (status, events, why))
    (command,) = re.findall(r"(?m)^Run: (apt-get .*)$", why)
    return command


def is_agent_running(cluster: Cluster, name: str) -> bool:
    (pod,) = (x for x in cluster.pods(name) if x["metadata"]["name"].startswith("agent-"))
    return all("running" in each["state"] for each in pod["status"]["containerStatuses"])


def wait_until_all_have_rebooted(cluster: Cluster, kured: Kured) -> None:
    cluster.wait(
        "the others have rebooted, and are in service",
        lambda: (
            sorted(kured.rebooted) == [*TRYING]
            and all(cluster.booted[name] for name in TRYING)
            and all(cluster.outcome(x) == "sound" and not cluster.is_cordoned(x) for x in TRYING)
        ),
        timeout=1200,
    )
    cluster.wait(
        "the board has forgotten the reboots",
        lambda: not any("reboot without" in _entry(cluster, name) for name in TRYING),
    )
    kured.wait_until_unlocked()


def test_package_that_breaks_the_runtime_costs_one_node_until_it_is_put_back(
    cluster: Cluster, kured: Kured
) -> None:
    for name in TRYING:
        publish_runtime(cluster, name)
    compare_plain_reboot_with_trial(cluster, kured)

    break_first_node(cluster, kured)
    assert (kured.rebooted, cluster.is_cordoned("n1")) == (["n1"], True)
    assert cluster.condition("n1") == ("False", "NetworkWorse")
    command = read_what_to_undo(cluster)

    # Once broken nodes fill the budget, the others refuse without kured's lock too.
    cluster.set_board(budget="1")
    cluster.wait("n2 refuses", lambda: cluster.nodes["n2"].ask("may-reboot")[0] == 3)
    cluster.set_board(budget="10%")

    for name in reversed(TRYING):
        cluster.nodes[name].machine.run(("sh", "-c", f"yes | {command}"), timeout=120)
    cluster.wait("n1 is in service again", lambda: not cluster.is_cordoned("n1"), timeout=900)
    # The verdict may still be worse, because other pods wait out the kubelet's back-off.
    assert is_agent_running(cluster, "n1"), "it was uncordoned before a container had started"
    wait_until_all_have_rebooted(cluster, kured)
    assert len(cluster.booted["n1"]) == 3, "the repair has needed a reboot"


def _entry(cluster: Cluster, name: str) -> str:
    return json.dumps(cluster.said(name))
