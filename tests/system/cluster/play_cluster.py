"""A small cluster as people run it: three nodes with the applications, upgraded by the play."""

import json
import re
import shlex
import shutil
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Final, NamedTuple

from tests.fakes.folder import write
from tests.system import dated_archives, roots, toys
from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults, running
from tests.system.cluster.nodes import PASSWORD, USER, address_of
from tests.system.cluster.running import QUICK, TRYING, Cluster
from tests.system.dated_archives import SERVE, UBUNTU, DatedArchive
from tests.system.packages import apt
from tests.system.switch import SERVER
from tests.system.toys import Toy

ALL: Final = TRYING
FIRST, *OTHERS = ALL
KERNEL, FIREWALL = "linux-image-toy", "toy-firewall"
"""Each node begins with version 1.0 of these, which has no content."""
SETTINGS: Final = f"{QUICK}deadline_seconds = 130\n"
_PORT: Final = 30080
_PATIENCE: Final = 2400
_MANUAL: Final = Path(__file__).parents[3] / "docs/operations"
_API_SOCKET: Final = "[Socket]\nListenStream=6443\n[Install]\nWantedBy=sockets.target\n"
_API_SERVICE: Final = (
    f"[Service]\nExecStart=/usr/lib/systemd/systemd-socket-proxyd {SERVER}:6443\n"
)
"""The API server runs outside the nodes, and each server passes its port on."""
_ARCHIVES_SERVICE: Final = (
    f"[Service]\nType=forking\nExecStart=sh -c '{SERVE}'\n[Install]\nWantedBy=multi-user.target\n"
)
"""Each node serves Ubuntu's archive and its snapshots to itself."""


class Output(NamedTuple):
    """What a play has printed."""

    text: str
    seen_at: dict[str, float]
    """When each line first appeared, in the seconds of `Cluster.seen`."""


@contextmanager
def play_cluster(
    package: Path,
    folder: Path,
    *,
    servers: Sequence[str],
    settings: str = SETTINGS,
    installed: Sequence[Toy] = (),
) -> Iterator[Cluster]:
    """Start the cluster, and set trialboot up by the manual. No node has been rebooted since."""
    keys = folder / "archive-keys"
    keys.mkdir()
    prepare = partial(_prepare, keys=dated_archives.make_keys(keys), installed=installed)
    with ExitStack() as stack:
        stack.callback(dated_archives.stop_key_agent, keys)
        made = stack.enter_context(
            running.cluster(
                package, folder, names=ALL, servers=servers, prepare=prepare, reboots_once=False
            )
        )
        kubectl = made.server.kubectl
        kubectl("delete", "--force", "--ignore-not-found", "pod/steady", "service/steady")
        anywhere = json.dumps({"spec": {"template": {"spec": {"nodeSelector": None}}}})
        kubectl("patch", "--namespace=kube-system", "deployment/coredns", f"--patch={anywhere}")
        for name in ("shop.yaml", "metrics-server.yaml"):
            kubectl("apply", "--filename", Path(__file__).with_name(name))
        for name in ALL:
            made.configure(name, settings)
        made.wait_until_settled()
        made.set_board(soak="15s")
        _point_kubeconfig_at(made, FIRST)
        del made.laptop.environment["ANSIBLE_PIPELINING"]  # Ansible's default copies each module
        yield made


def _prepare(place: Path, keys: Path, installed: Sequence[Toy]) -> None:
    # With it each login is a session of logind's, as on an installed server.
    pam = updates.downloaded({"bookworm": ("libpam-systemd",)}) / "bookworm"
    files = [Path(shutil.copy(file, place / "srv")) for file in pam.glob("*.deb")]
    files += [toys.pack(toy, "1.0", place / "srv") for toy in (Toy(KERNEL), *installed)]
    roots.chroot_run(place, apt("install", *(f"/srv/{file.name}" for file in files)))
    updates.prepare(place)
    write(place, "etc/systemd/system/api-server.socket", _API_SOCKET)
    write(place, "etc/systemd/system/api-server.service", _API_SERVICE)
    write(place, "etc/systemd/system/archives.service", _ARCHIVES_SERVICE)
    roots.chroot_run(place, ("systemctl", "enable", "api-server.socket", "archives.service"))
    firewall = toys.pack(Toy(FIREWALL), "1.0", keys)
    DatedArchive(place, keys, UBUNTU).publish("20250101T000000Z", firewall)
    install = f"apt-get update && {shlex.join(apt('install', FIREWALL))} && apt-get clean"
    roots.chroot_run(place, ("sh", "-c", f"{SERVE}; {install}"))


def _point_kubeconfig_at(cluster: Cluster, name: str) -> None:
    """Let the operator's kubectl depend on one server, as k3s's kubeconfig does."""
    laptop = cluster.laptop
    laptop.environment["KUBECONFIG"] = shutil.copy(cluster.server.admin_config, laptop.home)
    laptop.type(
        "kubectl config set-cluster $(kubectl config get-clusters | tail -n 1)"
        f" --server=https://{address_of(name)}:6443 --tls-server-name=kubernetes"
    )


def _find_in_manual(page: str, pattern: str) -> str:
    found = re.search(pattern, re.sub(r"\\\n\s*", "", (_MANUAL / page).read_text()))
    assert found, f"{page} has no {pattern}"
    return found[0]


def play(cluster: Cluster, code: int, **variables: object) -> Output:
    """Run the manual's command with its URL and shorter waits."""
    url = _find_in_manual("reboots.md", r"(?m)(?<=^url=).*")
    every = json.dumps({"url": url, "long_pause": 10, "patience": 12} | variables)
    return plain_play(cluster, code, f"--extra-vars={every}")


def plain_play(cluster: Cluster, code: int, *options: str) -> Output:
    """Run the manual's command while time passes, and check the exit status."""
    words = shlex.split(_find_in_manual("reboots.md", r"ansible-playbook .*upgrade\.yml.*"))
    log = write(cluster.folder, "play.log", "")
    seen_at: dict[str, float] = {}

    def has_ended() -> bool:
        ended = process.poll() is not None
        for line in log.read_text().splitlines():
            seen_at.setdefault(line, cluster.seconds())
        return ended

    with cluster.laptop.start((*words, *options), log) as process:
        try:
            cluster.wait("the play has ended", has_ended, timeout=_PATIENCE)
        finally:
            process.kill()
            print(log.read_text(), flush=True)
    assert process.returncode == code
    return Output(log.read_text(), seen_at)


def row_of(output: Output, name: str) -> str:
    """Return a node's row of the table, without its name."""
    (row,) = re.findall(rf"(?m)^{address_of(name)} +([-\d].*)", output.text)
    return " ".join(row.split())


def offer_kernel(cluster: Cluster, fault: faults.Fault) -> str:
    """Offer all nodes a new kernel through its metapackage, and return its release."""
    release = cluster.new_release()
    kernel = faults.kernel_with(fault, release)
    for node in cluster.nodes.values():
        updates.replace_toy(node, kernel, "1.0")
        updates.replace_toy(node, Toy(KERNEL, depends=kernel.name), release)
    return release


def offer_firewall(cluster: Cluster, toy: Toy, version: str) -> None:
    """Replace the firewall's version in Ubuntu's archive, which then lists no other."""
    keys, now = cluster.folder / "archive-keys", time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    file = toys.pack(toy, version, keys)
    for node in cluster.nodes.values():
        DatedArchive(node.place, keys, UBUNTU).publish(now, file)


def login_to(name: str, line: str) -> str:
    """Return the command that logs in over SSH, and runs a line in a shell of root's."""
    as_root = shlex.join(("sudo", "--stdin", "--prompt=", "sh", "-c", line))
    login = f"ssh -F ~/.ssh/config {USER}@{address_of(name)} {shlex.quote(as_root)}"
    return f"echo {PASSWORD} | {login}"


def type_on(cluster: Cluster, name: str, line: str) -> str:
    return cluster.type(login_to(name, line))


def why_of(output: Output) -> str:
    return output.text.partition("'trialboot why' says there")[2]


def paste_the_repair(cluster: Cluster, why: str) -> list[str]:
    """Paste what the first node's 'why' prints until it advises the hold; return those lines."""
    pasted: list[str] = []
    while "apt-mark hold" not in " ".join(pasted):
        print(why)
        lines = re.findall(r"(?m)^(?:Run:|More:(?=.*--watch)) (.*)", why)
        assert lines
        assert len(pasted) < 20
        for line in lines:
            _paste(cluster, line)
        pasted += lines
        why = type_on(cluster, FIRST, "trialboot why")
    return pasted


def _paste(cluster: Cluster, line: str) -> None:
    node = cluster.nodes[FIRST]
    boots = node.boots
    if "systemctl reboot" in line:
        cluster.type(f"{login_to(FIRST, line)} || test $? = 255")  # the reboot may end the login
        cluster.wait(f"{FIRST} is back", lambda: node.boots > boots and node.state())
    else:
        type_on(cluster, FIRST, line)


def hold_on_all_nodes(cluster: Cluster, deed: str = "hold", package: str = FIREWALL) -> None:
    """Type the manual's command that holds a package everywhere."""
    line = _find_in_manual("packages.md", r"ansible --inventory .*")
    cluster.type(line.replace("systemd", package).replace(" hold ", f" {deed} "))


def cordoned(cluster: Cluster) -> list[str]:
    return list(filter(cluster.is_cordoned, ALL))


def does_shop_answer(cluster: Cluster, name: str) -> bool:
    """Ask for a page from outside the cluster, through a node's port."""

    def ask() -> bool:
        with closing(HTTPConnection(address_of(name), _PORT, timeout=5)) as line:
            line.request("GET", "/")
            return line.getresponse().status == 200

    try:
        return cluster.switch.do(ask)
    except (OSError, HTTPException):
        return False


@contextmanager
def shop_keeps_answering(cluster: Cluster) -> Iterator[None]:
    """Ask each second through each node that is in service, as a load balancer would."""
    answers: list[tuple[str, bool]] = []

    def ask() -> None:
        in_service = [name for name in ALL if not cluster.is_cordoned(name)]
        assert len(in_service) >= len(ALL) - 1
        answers.extend((name, does_shop_answer(cluster, name)) for name in in_service)

    cluster.each_second.append(ask)
    try:
        yield
    finally:
        cluster.each_second.remove(ask)
    cluster.note(f"the shop was asked {len(answers)} times")
    assert answers
    assert [name for name, has_answered in answers if not has_answered] == []


@contextmanager
def left_alone(cluster: Cluster, names: Sequence[str]) -> Iterator[None]:
    """Check that these nodes are neither upgraded nor rebooted."""

    def look() -> list[tuple[str, int]]:
        nodes = (cluster.nodes[name] for name in names)
        return [(node.machine.run(("dpkg-query", "--show")), node.boots) for node in nodes]

    before = look()
    yield
    assert look() == before
