"""The examples for Ansible, run by ansible-core itself."""

import json
import platform
import shlex
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.ansible import CONNECTION, EXAMPLES, FENCE, connect, play, run
from tests.system.cluster_node import CONFIGURATION, Node, furnished, running
from tests.system.conftest import PACKAGE, Lend
from tests.system.kubeserver import KubeServer, kube_server
from tests.system.packages import Installed
from tests.system.switch import Switch
from tests.system.toys import KERNELS

pytestmark = pytest.mark.long


@pytest.mark.parametrize("example", ["install.yml", "upgrade.yml"])
@pytest.mark.parametrize(
    "checks",
    [
        ("ansible-playbook", "--syntax-check"),
        ("ansible-lint", "--offline", "--strict", "--profile=production"),
    ],
    ids=lambda words: words[0],
)
def test_playbooks_pass_syntax_check_and_ansible_lint(tmp_path, checks, example):
    done = run(tmp_path, *FENCE, *checks, EXAMPLES / example)
    assert done.returncode == 0, done.stdout + done.stderr


# --- an upgrade, on nodes that are folders ------------------------------------------------------

# Each command knows its node.
IN_FOLDER = """
    def exec_command(self, cmd, in_data=None, sudoable=True):
        node = self._play_context.remote_addr
        return super().exec_command(f"export NODE={node}; {cmd}", in_data, sudoable)
"""
# A node's files list what it answers, a line for each question; the last line stays.
#   life: a hold on reboots (1 or 4, otherwise 0), the phase, and the verdict unless it is due.
#     After «worse» may follow the only check that fails; without one, the node's work fails.
#   now: the exit status of may-reboot without such a hold. With «rebooted», somebody else has
#     just rebooted the node.
#   upgrade: the exit status of may-upgrade.
# The files «upgraded» and «trial» become its life after the upgrade and after a reboot.
TRIALBOOT = """\
#!/bin/sh
cd FOLDER/$NODE
take() { head -n 1 "$1"; [ "$(wc -l <"$1")" -le 1 ] || sed -i 1d "$1"; }
log() { echo "$NODE $1" >>../log; }
case "$*" in
--version) cat release 2>/dev/null || echo trialboot 0.10.0 ;;
why) echo "the story of $NODE" ;;
next*)
  read -r hold phase rest <life
  printf '{"phase": "%s"}' "$phase"
  exit "$(cat next)" ;;
"may-upgrade --done")
  log done
  [ ! -e upgraded ] || mv upgraded life ;;
may-upgrade*)
  log asks
  set -- $(take upgrade)
  printf '{"stopped": %s, "reason": "somebody upgrades"}' "${2:-false}"
  exit "$1" ;;
may-reboot*)
  code=$(cat hold)
  [ "$code" != 0 ] || code=$(take now)
  [ "$code" != rebooted ] || { echo 0 | tee now >next; rm -f reboot-note; code=0; }
  case "$code $*" in *--no-reserve*) ;; 0*) log reserves ;; esac
  printf '{"reasons": ["answer %s", "and more"]}' "$code"
  exit "$code" ;;
status*)
  words=$*
  set -- $(take life)
  echo "$1" >hold
  case "$3 $words" in " "*--watch*) exit 124 ;; esac
  printf '{"boot": "boot-%s", "phase": "%s", "meaning": "it is %s",' "$NODE" "$2" "$2"
  [ "$3 $4" = "worse " ] && work_fails=true || work_fails=false
  printf ' "running": {"release": "%s"},' "$(cat kernel 2>/dev/null || echo 6.1)"
  printf ' "fleet": {"waits_until": "TOMORROW"}, "verdict": {"outcome": "%s",' "$3"
  printf ' "work_fails": %s, "reasons": ["%s"],' $work_fails "$4"
  printf ' "checks": {"%s": "fail"}}}' "$4"
  case "$2 $3 $words" in
  *worse*--exit-code) exit 2 ;;
  recovered*--exit-code | *unsure*--exit-code) exit 1 ;;
  esac ;;
esac
"""
REBOOT = """\
#!/bin/sh
cd FOLDER/$NODE
echo "$NODE reboots" >>../log
cat /proc/sys/kernel/random/uuid >boot_id
mount --bind boot_id /proc/sys/kernel/random/boot_id
cp trial life
grep -q condemned life || echo 6.2 >kernel
echo 0 | tee now >next
rm -f reboot-note reboot-required
[ ! -e url-dies ] || mv url-dies url-is-dead
"""
LS = """\
#!/bin/sh
cat FOLDER/$NODE/etcd || exit 2
"""
# The file «packages» lists a node's updates. With «apt-fails», the upgrade says that, and fails.
APT_GET = """\
#!/bin/sh
cd FOLDER/$NODE
case "$*" in
*--simulate*) [ ! -e packages ] || sed 's/.*/Inst & [1] (2 Ubuntu [amd64])/' packages ;;
*dist-upgrade)
  ! cat apt-fails 2>/dev/null || exit 100
  echo "$NODE installs" >>../log
  rm packages ;;
esac
"""
# The real kubectl. The file «interrupt» names a command after which the play is killed.
KUBECTL = """\
#!/bin/sh
cd FOLDER
case "$1" in drain | uncordon) echo "$2 $1" >>log ;; esac
REAL "$@" || exit
! grep -qsx "$1" interrupt || { rm interrupt; kill -INT "$(cat play-pid)"; sleep 60; }
"""
GOOD = "4 trial\n0 steady sound\n"
BAD = "4 trial\n4 condemned worse\n0 recovered\n0 recovered sound\n"
BAD_TWICE = "4 trial\n4 condemned worse\n1 stranded worse\n"
NOT_TRIED = "0 armed\n0 armed sound\n"
BAD_WITHOUT_TRIAL = "0 steady\n0 steady worse\n"
DEFAULTS = {"next": "1", "now": "0", "upgrade": "0", "life": "0 steady sound", "trial": GOOD}
PACKAGES = {"packages": "sed\nrunc"}


class Folders:
    """Plays the upgrade on nodes whose `trialboot`, apt, `ls` and reboot are stand-ins."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.names: list[str] = []
        self.variables: dict[str, object] = {}
        self.write_program("connections/test.py", CONNECTION + IN_FOLDER + MAY_BE_AWAY)
        programs = {"trialboot": TRIALBOOT, "reboot-node": REBOOT, "ls": LS, "apt-get": APT_GET}
        for name, text in programs.items():
            self.write_program(f"bin/{name}", text)

    def write_program(self, name: str, text: str) -> None:
        write(self.folder, name, text.replace("FOLDER", str(self.folder))).chmod(0o755)

    def add(self, **nodes: dict[str, str]) -> None:
        for name, files in nodes.items():
            self.names.append(name)
            for file, text in (DEFAULTS | files).items():
                write(self.folder, f"{name}/{file}", f"{text.strip()}\n")

    def play(self, code: int, *options: str, **variables: object) -> str:
        """Run the play with an empty log, check its exit status, and return its output."""
        write(self.folder, "log", "")
        own = f"{self.folder}/{{{{ inventory_hostname }}}}"
        shared = {
            "patience": 2,
            "turn_minutes": 6,
            "short_pause": 0,
            "long_pause": 0,
            "ansible_pipelining": True,
            "reboot_command": str(self.folder / "bin/reboot-node"),
            "reboot_request": f"{own}/reboot-required",
            "reboot_note": f"{own}/reboot-note",
            "url_note": f"{own}/url-note",
            "faults_note": f"{own}/faults-note",
            "upgrade_log": f"{own}/upgrade.log",
        }
        words = play(self.names, "upgrade.yml", **shared | self.variables | variables)
        # The first process of a namespace would ignore a signal.
        start = (
            "sh",
            "-c",
            'sh -c \'echo $$ >play-pid; exec env --default-signal=INT "$@"\' - "$@"; exit',
            "-",
        )
        done = run(self.folder, *FENCE, *start, *words, *options)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    def log(self) -> list[str]:
        return (self.folder / "log").read_text().splitlines()

    def who(self, deed: str) -> list[str]:
        return [line.split()[0] for line in self.log() if line.endswith(f" {deed}")]


@pytest.fixture
def folders(tmp_path: Path) -> Folders:
    return Folders(tmp_path)


@pytest.mark.parametrize(
    ("trial", "why"),
    [
        (BAD, "Its update has not passed: it is recovered"),
        (BAD_TWICE, "Its update has not passed: it is stranded"),
        (NOT_TRIED, "Its update has not passed: it is armed"),
        (BAD_WITHOUT_TRIAL, "Its verdict is worse"),
    ],
)
def test_upgrade_playbook_stops_after_failed_canary(folders, trial, why):
    folders.add(canary={"trial": trial}, other={})
    said = folders.play(2)
    assert why in said
    assert "the story of canary" in said
    assert folders.who("reboots") == ["canary"]


@pytest.mark.parametrize("verdict", ["worse", "unsure"])
@pytest.mark.parametrize("changes_boot", ["0", "1"])
def test_upgrade_playbook_awaits_the_verdict_on_the_packages(folders, verdict, changes_boot):
    harmed = {"next": changes_boot, "upgraded": f"0 steady\n0 steady {verdict}"}
    folders.add(a=PACKAGES | harmed, b=PACKAGES)
    assert "the story of a" in folders.play(2)
    assert folders.log() == ["a asks", "a asks", "a installs", "a done"]


def test_upgrade_playbook_stops_with_the_error_of_apt(folders):
    folders.add(a=PACKAGES | {"apt-fails": "E: no space left"}, b=PACKAGES)
    assert "upgrade.log ends with:\nE: no space left" in folders.play(2)
    assert (folders.who("done"), folders.who("reboots")) == (["a"], [])


def test_upgrade_playbook_has_no_check_mode(folders):
    folders.add(a=PACKAGES)
    assert "has no check mode" in folders.play(2, "--check")
    assert folders.log() == []


def test_upgrade_playbook_only_reboots_without_the_tag_packages(folders):
    folders.add(a=PACKAGES)
    folders.play(0, "--skip-tags=packages")
    assert folders.log() == ["a reserves", "a reboots"]


def test_upgrade_playbook_names_each_step_and_ends_with_a_table(folders):
    folders.add(a=SERVER | PACKAGES, b=SERVER | UNCHANGED, c=SERVER | FAILS, d=SERVER)
    said = folders.play(2)
    first = said.split("PLAY [Upgrade a control plane node]")[1].splitlines()
    assert [line for line in first if line.startswith("a: ")] == [
        "a: runs 6.1, and its verdict is sound",
        "a: will get runc, sed",
        "a: installs",
        "a: has installed, and its verdict is sound",
        "a: reboots",
        f"a: has booted {platform.release()}",
        "a: the verdict on that boot is sound",
        "a: upgraded, rebooted",
    ]
    assert len(first) <= 32
    assert (
        "NODE  PACKAGES  KERNEL      VERDICT  RESULT\n"
        "a     2         6.1 -> 6.2  sound    upgraded, rebooted\n"
        "b     -         6.1         sound    nothing to do\n"
        "c     -         6.1         sound    STOPPED\n"
        "d     -         6.1         sound    not begun\n"
    ) in said.rpartition("TASK [")[2]


def test_new_fault_stops_each_run_although_an_old_one_does_not(folders):
    old = UNCHANGED | PACKAGES | {"life": "0 steady worse routes"}
    folders.add(a=old, b=old | {"upgraded": "0 steady worse devices"}, c=PACKAGES)
    for _ in range(2):
        said = folders.play(2)
        assert "keeps its old fault" in said.partition("The play has stopped at b")[0]
        assert "c asks" not in folders.log()
    write(folders.folder, "b/life", "0 steady sound\n")
    folders.play(0)
    assert [*folders.folder.glob("*/faults-note")] == []


@pytest.mark.parametrize("example", ["install.yml", "upgrade.yml"])
@pytest.mark.parametrize(
    ("hosts", "options"),
    [("", ()), ("[server]\na\n[agent]\nb\n", ()), ("b\n[nodes]\na\n", ("--limit=b",))],
    ids=["no host", "other groups", "another limit"],
)
def test_playbooks_fail_if_they_match_no_node(tmp_path, example, hosts, options):
    inventory = f"--inventory={write(tmp_path, 'hosts.ini', hosts)}"
    done = run(
        tmp_path, *FENCE, "--net", "ansible-playbook", inventory, *options, EXAMPLES / example
    )
    assert (done.returncode, "No host matches 'nodes'" in done.stdout) == (2, True), done.stdout
    assert ("these groups: agent, server" in done.stdout) == ("server" in hosts)


# --- a node that does not answer ----------------------------------------------------------------

# While the log has the line of the node's file «away-after», SSH fails.
MAY_BE_AWAY = """
    run_in_folder = exec_command

    def exec_command(self, cmd, in_data=None, sudoable=True):
        from ansible.errors import AnsibleConnectionFailure
        away = Path("FOLDER", self._play_context.remote_addr, "away-after")
        if away.exists() and away.read_text().strip() in Path("FOLDER/log").read_text():
            raise AnsibleConnectionFailure("No route to host")
        return self.run_in_folder(cmd, in_data, sudoable)
"""


@pytest.mark.parametrize("example", ["install.yml", "upgrade.yml"])
def test_playbooks_change_nothing_if_a_node_does_not_answer(folders, example):
    folders.add(a=PACKAGES, b={"away-after": ""})
    write(folders.folder, "log", "")
    done = run(folders.folder, *FENCE, *play(folders.names, example))
    assert done.returncode == 2
    assert "stopped at b, because it cannot run a command there: No route to host" in done.stdout
    assert done.stdout.count("PLAY [") == 2


@pytest.mark.parametrize("after", ["a done", "a reboots"])
@pytest.mark.parametrize("batches", [1, 2])
def test_upgrade_playbook_stops_at_a_node_that_stays_away(folders, after, batches):
    folders.add(a=PACKAGES | {"away-after": after}, b=UNCHANGED, c=PACKAGES)
    said = folders.play(2, batches=batches)
    assert "No route to host" in said.partition("The play has stopped at a")[2]
    assert "STOPPED: does not answer" in said
    assert "c asks" not in folders.log()


def test_no_server_goes_while_another_does_not_answer(folders):
    folders.add(a=SERVER | PACKAGES, b=SERVER | {"away-after": "a done"})
    said = folders.play(2)
    assert "The play has stopped at a. The play needs b. It does not answer" in said
    assert folders.who("reboots") == []


def test_upgrade_playbook_changes_nothing_if_a_release_is_too_old(folders):
    folders.add(a={}, b={"release": "trialboot 0.9.0"})
    assert "b has trialboot 0.9.0, and this play needs 0.10.0" in folders.play(2)
    assert folders.log() == []


FINE: dict[str, str] = {}
FAILS, UNCHANGED, SERVER = {"trial": BAD}, {"next": "0"}, {"etcd": "/var/lib/etcd"}
WENT_BACK = UNCHANGED | {"life": "0 recovered sound"}
ARMED = UNCHANGED | {"life": "0 armed sound"}
PLAYS = {
    "a node that goes back waits for its turn": ([{"now": "3", "life": WENT_BACK["life"]}], 2, []),
    "servers follow the workers": ([SERVER, FINE], 0, [1, 0]),
    "no server follows a worker that failed": ([SERVER, FAILS], 2, [1]),
    "servers go one by one": ([SERVER, SERVER, SERVER | FAILS, SERVER], 2, [0, 1, 2]),
    "no server goes while another is broken": (
        [SERVER, SERVER | {"life": "0 steady worse"}],
        2,
        [],
    ),
    "nor while another has lost the API server": (
        [SERVER, SERVER | {"life": "0 steady worse cluster"}],
        2,
        [],
    ),
    "a server's old route holds no other": (
        [SERVER, SERVER | UNCHANGED | {"life": "0 steady worse routes"}],
        0,
        [0],
    ),
    "a node with an old loss is passed": (
        [UNCHANGED | {"life": "0 steady worse routes"}, FINE],
        0,
        [1],
    ),
    "but not one that cannot work": ([UNCHANGED | {"life": "0 steady worse"}, FINE], 2, []),
    "the second node is alone as well": ([FINE, FAILS, *[FINE] * 8], 2, [0, 1]),
    "the next play stops at a node that went back before": ([WENT_BACK, FINE], 2, []),
    "a broken node gets the reboot that fixes it": ([{"life": "0 armed worse"}], 0, [0]),
    "a node without a change is not rebooted": ([UNCHANGED, FINE], 0, [1]),
    "nor does it wait for other nodes": ([UNCHANGED | {"now": "3"}], 0, []),
    "a node whose change is held lets the others follow": ([ARMED | {"now": "6"}, FINE], 0, [1]),
    "a node that waits for its fleet is waited for": ([ARMED | {"now": "3"}, FINE], 2, []),
    "a soak may outlast the patience": ([ARMED | {"now": "3\n" * 7 + "0"}], 0, [0]),
    "a failure elsewhere ends that wait": ([ARMED | {"now": "3\n5\n0"}, FINE], 2, []),
    "a node that must not reboot stops the play": ([UNCHANGED | {"now": "1"}, FINE], 2, []),
    "a server that waits for a day lets the next go first": (
        [SERVER | ARMED | {"now": "7\n7\n7\n0"}, SERVER],
        0,
        [1, 0],
    ),
}
"""The nodes in their order, how the play ends, and which of them were rebooted."""


@pytest.mark.parametrize(("nodes", "code", "who"), PLAYS.values(), ids=PLAYS)
def test_upgrade_playbook_continues_only_while_nodes_succeed(folders, nodes, code, who):
    folders.add(**{f"node{number}": node for number, node in enumerate(nodes)})
    folders.play(code)
    assert folders.who("reboots") == folders.who("reserves") == [f"node{each}" for each in who]


def test_upgrade_playbook_can_end_instead_of_waiting_for_the_servers(folders):
    folders.add(a=SERVER | PACKAGES, b=SERVER | PACKAGES | ARMED | {"now": "7"})
    said = folders.play(0, wait_for_servers=False)
    assert "upgraded, may reboot from TOMORROW\n\nRun the play again" in said
    assert (folders.who("installs"), folders.who("reboots")) == (["a", "b"], ["a"])


def test_upgrade_playbook_takes_workers_in_batches(folders):
    folders.add(a={}, b={}, c=FAILS, d={})
    folders.play(2, "--forks=1", batches=[1, 2])
    assert folders.who("reboots") == ["a", "b", "c"]


# Like a rollout board, it gives b no turn before a has come through.
ONE_AT_A_TIME = """\
#!/bin/sh
case "$NODE $*" in "b may-upgrade --json"*)
  grep -q "a reboots" FOLDER/log || { echo '{"stopped": false, "reason": "a soaks"}'; exit 3; } ;;
esac
exec FOLDER/bin/stand-in "$@"
"""


@pytest.mark.parametrize("first", [FINE, {"upgraded": "0 steady worse"}], ids=["passes", "fails"])
def test_node_of_a_batch_waits_for_another_without_holding_it(folders, first):
    folders.write_program("bin/stand-in", TRIALBOOT)
    folders.write_program("bin/trialboot", ONE_AT_A_TIME)
    folders.add(a=PACKAGES | first, b=PACKAGES)
    said = folders.play(2 if first else 0, batches=2, turn_minutes=100_000)
    assert folders.who("installs") == (["a"] if first else ["a", "b"])
    assert ("b: It does not go on after the stop at a" in said) == bool(first)


@pytest.mark.parametrize(
    ("answers", "code", "questions"),
    [("0", 0, 1), ("3 true", 2, 1), ("74", 2, 1), ("3\n3\n0", 0, 3), ("3\n3 true\n0", 2, 2)],
    ids=["its turn", "a failed version", "an error", "a wait", "a failure during the wait"],
)
def test_upgrade_playbook_asks_before_it_upgrades(folders, answers, code, questions):
    folders.add(a={"upgrade": answers}, b={})
    said = folders.play(code, "--tags=turn")
    assert folders.log() == ["a asks"] * questions + ["a done"] + ["b asks", "b done"] * (not code)
    assert ("a: waits with its upgrade: somebody upgrades" in said) == (questions > 1)


def test_upgrade_playbook_keeps_the_order_of_an_inventory_without_groups(folders):
    slow = "{{ lookup('pipe', 'sleep 3; echo no') if inventory_hostname == 'b' else false }}"
    folders.add(b={}, a={})
    folders.play(0, "--tags=turn", control_plane=slow)
    assert folders.who("asks") == ["b", "a"]


# --- the URL of a node --------------------------------------------------------------------------


@pytest.fixture
def url(tmp_path: Path) -> Iterator[str]:
    """A URL for each node. It answers like an ingress controller, unless it is dead."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if not (tmp_path / self.path[1:] / "url-is-dead").exists():
                self.send_error(404)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/{{{{ inventory_hostname }}}}"
        server.shutdown()


def test_url_must_answer_again_only_if_it_did_before(folders, url):
    folders.add(a={}, b={"url-is-dead": ""}, c={"url-dies": ""}, d={})
    said = folders.play(2, url=url)
    assert "/b did not answer before the upgrade" in said
    assert "/c answered before, and no longer does" in said
    assert folders.who("reboots") == ["a", "b", "c"]


# --- the drain, with a real API server and the real kubectl -------------------------------------

NODES_PATH = "/api/v1/nodes"
HAS_PACKAGES = UNCHANGED | PACKAGES


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KubeServer]:
    with kube_server(tmp_path_factory.mktemp("server"), with_board=False) as made:
        yield made


@pytest.fixture
def drained(folders: Folders, server: KubeServer) -> Iterator[Folders]:
    """Nodes that are played with `drain`. Those named a and b are Nodes of the cluster."""
    folders.write_program(
        "bin/kubectl", KUBECTL.replace("REAL", shlex.join(server.kubectl_words()))
    )
    folders.variables["drain"] = True
    for name in "ab":
        metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
        node = {"metadata": metadata, "status": {"nodeInfo": {"bootID": f"boot-{name}"}}}
        assert server.ask("POST", NODES_PATH, node)[0] == 201
    yield folders
    server.kubectl("delete", "nodes,pods,poddisruptionbudgets", "--all", "--force")


def cordoned(server: KubeServer) -> list[str]:
    nodes = server.ask("GET", NODES_PATH)[1]["items"]
    return [node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable")]


def deeds(folders: Folders, name: str) -> str:
    return " ".join(line.split()[1] for line in folders.log() if line.startswith(f"{name} "))


@pytest.mark.parametrize(
    ("node", "expected"),
    [
        (HAS_PACKAGES, "asks drain asks installs done drain reserves reboots uncordon"),
        (UNCHANGED, ""),
        (FINE, "drain reserves reboots uncordon"),
        (UNCHANGED | {"reboot-required": ""}, "drain reserves reboots uncordon"),
        (HAS_PACKAGES | {"now": "6"}, "asks drain asks installs done uncordon"),
        (
            HAS_PACKAGES | {"now": "3\n0"},
            "asks drain asks installs done drain reserves reboots uncordon",
        ),
        (
            HAS_PACKAGES | {"now": "3\n3\n3\n3\n0"},
            "asks drain asks installs done uncordon drain reserves reboots uncordon",
        ),
        (HAS_PACKAGES | {"now": "3\n3\n3\n3\nrebooted"}, "asks drain asks installs done uncordon"),
    ],
    ids=[
        *("packages", "nothing to do", "a kernel from before", "a libc from before"),
        *("a hold", "a short wait", "a long wait", "another's reboot during the wait"),
    ],
)
def test_node_is_drained_only_for_its_work(drained, server, node, expected):
    drained.add(a=node)
    drained.play(0)
    assert (deeds(drained, "a"), cordoned(server)) == (expected, [])


@pytest.mark.parametrize(
    ("node", "stays_out"),
    [
        ({"upgraded": "0 steady worse"}, True),
        ({"trial": BAD_WITHOUT_TRIAL}, True),
        ({"trial": BAD_TWICE}, True),
        ({"trial": BAD}, False),
        ({"upgrade": "0\n3 true"}, False),
    ],
    ids=["harmed", "broken by its boot", "stranded", "rolled back", "stopped during its drain"],
)
def test_only_a_sound_node_returns_to_service_after_a_stop(drained, server, node, stays_out):
    drained.add(a=HAS_PACKAGES | node, b=HAS_PACKAGES)
    said = drained.play(2)
    assert ("The node stays cordoned" in said, cordoned(server)) == (stays_out, ["a"] * stays_out)
    assert deeds(drained, "b") == ""


@pytest.mark.parametrize("life", ["0 steady sound", "0 steady worse"])
def test_blocked_drain_installs_nothing_and_returns_the_node(drained, server, life):
    server.kubectl("create", "poddisruptionbudget", "db", "--selector=run=db", "--min-available=1")
    server.kubectl("run", "db", "--image=db", '--overrides={"spec": {"nodeName": "a"}}')
    running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    patch = json.dumps({"status": running})
    server.kubectl("patch", "pod", "db", "--subresource=status", f"--patch={patch}")
    drained.add(a=HAS_PACKAGES | {"life": life}, b=HAS_PACKAGES)
    said = drained.play(2, drain_timeout="2s", drain_options="--force")
    assert "disruption budget" in said
    assert (drained.log(), cordoned(server)) == (["a asks", "a drain", "a done", "a uncordon"], [])


def test_cordon_of_somebody_else_stays(drained, server):
    server.kubectl("cordon", "a")
    drained.add(a=HAS_PACKAGES, b=HAS_PACKAGES)
    assert "stays under somebody else's cordon" in drained.play(0)
    assert (drained.who("reboots"), cordoned(server)) == (["a", "b"], ["a"])


def test_play_stops_if_the_cluster_does_not_record_whose_cordon_it_is(drained, server):
    server.kubectl("patch", "node", "a", "--type=merge", '-p={"metadata":{"managedFields":[{}]}}')
    drained.add(a=FINE, b=FINE)
    assert "stays cordoned, because that cordon is not" in drained.play(2)
    assert cordoned(server) == ["a"]


def test_node_of_another_cluster_is_not_drained(drained, server):
    other = {"status": {"nodeInfo": {"bootID": "elsewhere"}}}
    server.kubectl("patch", "node", "a", "--subresource=status", f"--patch={json.dumps(other)}")
    drained.add(a=HAS_PACKAGES)
    assert "kubectl finds no Node" in drained.play(2).rpartition("has stopped at a")[2]
    assert (drained.log(), cordoned(server)) == ([], [])


@pytest.mark.parametrize("is_taken_over", [False, True])
def test_second_run_goes_on_after_an_interruption(drained, server, tmp_path, is_taken_over):
    drained.add(a=HAS_PACKAGES)
    write(tmp_path, "interrupt", "drain\n")
    drained.play(99)
    assert cordoned(server) == ["a"]
    if is_taken_over:
        server.kubectl("uncordon", "a")
        server.kubectl("cordon", "a")
    drained.play(0)
    assert (drained.who("reboots"), cordoned(server)) == (["a"], ["a"] * is_taken_over)


def test_stop_reports_no_cordon_that_the_play_has_removed_for_a_wait(drained, server, tmp_path):
    drained.add(a={})
    write(tmp_path, "interrupt", "drain\n")
    drained.play(99)
    write(tmp_path, "a/now", "3\n")
    write(tmp_path, "a/away-after", "a uncordon\n")
    assert "The node is not cordoned" in drained.play(2).partition("has stopped at a")[2]
    assert cordoned(server) == []


@pytest.mark.parametrize("role", [FINE, SERVER], ids=["workers", "servers"])
def test_second_run_begins_with_the_drained_node(drained, server, tmp_path, role):
    drained.add(a=role | UNCHANGED, b=role | HAS_PACKAGES)
    write(tmp_path, "interrupt", "drain\n")
    drained.play(99)
    write(tmp_path, "a/packages", "sed\n")
    drained.play(0)
    assert (drained.who("installs"), cordoned(server)) == (["b", "a"], [])


@pytest.mark.parametrize(("file", "text"), [("life", "0 armed worse routes"), ("url-is-dead", "")])
def test_fault_that_comes_while_a_server_waits_is_new(folders, tmp_path, url, file, text):
    folders.add(a=SERVER | PACKAGES | ARMED | {"now": "7"})
    folders.play(0, url=url, wait_for_servers=False)
    write(tmp_path, f"a/{file}", f"{text}\n")
    assert "The play has stopped at a" in folders.play(2, url=url, wait_for_servers=False)


def test_second_run_reboots_a_node_that_has_only_installed(drained, server, tmp_path):
    drained.add(a=HAS_PACKAGES | {"now": "1"})
    drained.play(2)
    write(tmp_path, "a/now", "0\n")
    drained.play(0)
    assert (drained.who("reboots"), cordoned(server)) == (["a"], [])


def test_dead_url_stops_each_run_until_it_answers(drained, server, tmp_path, url):
    drained.add(a={"url-dies": ""}, b={})
    for _ in range(2):
        drained.play(2, url=url)
        assert (deeds(drained, "b"), cordoned(server)) == ("", ["a"])
    (tmp_path / "a/url-is-dead").unlink()
    drained.play(0, url=url)
    assert (drained.who("reboots"), cordoned(server)) == (["b"], [])


# --- an installation, on nodes with a systemd ---------------------------------------------------

NODES = ("n1", "n2")
SETTINGS = """\
[verify]
minimum_settle_seconds = 2
settle_seconds = 2
interval_seconds = 1
[node]
enabled = false
"""


@pytest.fixture
def nodes(bare: Lend, tmp_path: Path) -> Iterator[list[Node]]:
    """Two running nodes without trialboot."""
    with ExitStack() as stack:
        switch = stack.enter_context(Switch())
        made = []
        for number, name in enumerate(NODES, 11):
            place = stack.enter_context(furnished(bare("bookworm"), tmp_path / name))
            started = running(place, tmp_path / name, name, switch, number)
            made.append(stack.enter_context(started))
        yield made


def test_install_playbook_arms_nodes_and_is_idempotent(nodes: list[Node], tmp_path: Path) -> None:
    connect(tmp_path, nodes)
    shutil.copy(nodes[0].place / PACKAGE[1:], tmp_path / "trialboot.deb")
    words = play(
        NODES,
        "install.yml",
        ansible_python_interpreter="/usr/bin/python3",
        package=str(tmp_path / "trialboot.deb"),
        settings=str(write(tmp_path, "settings.toml", SETTINGS)),
    )
    observing = run(tmp_path, *words, "--extra-vars", "arm=false")
    assert observing.returncode == 0, observing.stdout + observing.stderr
    assert [node.state()["mode"] for node in nodes] == ["observe", "observe"]
    done = run(tmp_path, *words)
    assert done.returncode == 0, done.stdout + done.stderr
    for node in nodes:
        state = node.state()
        assert (state["mode"], state["pinned"]) == ("armed", True)
        assert "may-upgrade" in node.machine.run(("systemctl", "cat", "apt-daily-upgrade"))
    again = run(tmp_path, *words)
    assert again.stdout.count("changed=0") == len(NODES), again.stdout + again.stderr
    run(tmp_path, *words, "--extra-vars", "upgrades_take_turns=false")
    assert "may-upgrade" not in nodes[0].machine.run(("systemctl", "cat", "apt-daily-upgrade"))


# --- an upgrade, on one node with the real daemon and without a cluster --------------------------


def test_upgrade_playbook_awaits_the_rollback_of_a_bad_kernel(
    installed: Lend, tmp_path: Path
) -> None:
    old, new = KERNELS
    with ExitStack() as stack:
        switch = stack.enter_context(Switch())
        place = stack.enter_context(furnished(installed("bookworm"), tmp_path / "n1"))
        settings = CONFIGURATION.replace("= 90", "= 20").replace("= 100", "= 10")
        write(place, "etc/trialboot/trialboot.toml", f"{settings}[node]\nenabled = false\n")
        Installed(place).hasten("baseline", 5.0)
        Installed(place).add_check("required.d/kernel", f"grep -qx {old} /run/played/osrelease")
        node = stack.enter_context(running(place, tmp_path / "n1", "n1", switch, 11))
        node.machine.wait_for(("trialboot", "contract"), "agent: cilium-agent", timeout=120)
        node.machine.wait_for(("trialboot", "status", "--json"), '"pinned": true', timeout=120)
        node.install(f"linux-image-{new}")
        connect(tmp_path, [node])
        # A command that the reboot interrupts would never end.
        enter = tmp_path / "enter/n1"
        enter.write_text(f"timeout --signal=KILL 40 {enter.read_text()}")
        words = play(
            ["n1"],
            "upgrade.yml",
            ansible_python_interpreter="/usr/bin/python3",
            ansible_pipelining=True,
            reboot_command="/usr/bin/systemctl --no-block reboot",
        )
        playing = stack.enter_context(ThreadPoolExecutor()).submit(
            run, tmp_path, *words, "--skip-tags=packages"
        )
        booted = []
        while not playing.done():
            if node.machine.asks_for_reboot():
                node.boot()
                booted.append(node.booted.release)
            time.sleep(0.2)
        done = playing.result()
        found = (done.returncode, booted, node.state()["phase"])
        assert found == (2, [new, old], "recovered"), done.stdout + done.stderr
        assert "RECOVERED" in done.stdout.partition("'trialboot why'")[2]
