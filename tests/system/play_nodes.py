"""Nodes for the plays that are folders, with stand-ins for `trialboot`, apt and the reboot."""

import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests.fakes.folder import write
from tests.system.ansible import CONNECTION, FENCE, play, run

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
# In «now», 2 is a known-good that has never booted. The files «more» and «until-reboot» have
# further keys of the state.
# The files «upgraded» and «trial» become its life after the upgrade and after a reboot.
TRIALBOOT = """\
#!/bin/sh
cd FOLDER/$NODE
take() { head -n 1 "$1"; [ "$(wc -l <"$1")" -le 1 ] || sed -i 1d "$1"; }
log() { echo "$NODE $1" >>../log; }
case "$*" in
--version) cat release 2>/dev/null || echo trialboot 0.10.0 ;;
contract*) cat contract 2>/dev/null || echo {} ;;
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
  [ "$code" != 2 ] || { echo '{"reasons": ["no way back"], "holds": {"no_fallback": 1}}'; exit 1; }
  printf '{"reasons": ["answer %s", "and more"]}' "$code"
  exit "$code" ;;
status*)
  words=$*
  set -- $(take life)
  echo "$1" >hold
  case "$3 $words" in " "*--watch*) exit 124 ;; esac
  printf '{"boot": "boot-%s", "phase": "%s", "meaning": "it is %s",' "$NODE" "$2" "$2"
  cat more until-reboot 2>/dev/null
  [ "$3 $4" = "worse " ] && work_fails=true || work_fails=false
  printf ' "running": {"release": "%s"},' "$(cat kernel 2>/dev/null || echo 6.1)"
  printf ' "fleet": {"waits_until": "2027-01-09T14:05:00Z"},'
  printf ' "verdict": {"outcome": "%s",' "$3"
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
rm -f reboot-note reboot-required until-reboot
[ ! -e after-reboot ] || sh after-reboot
[ ! -e url-dies ] || mv url-dies url-is-dead
"""
LS = """\
#!/bin/sh
cat FOLDER/$NODE/etcd || exit 2
"""
UNAME = """\
#!/bin/sh
[ "$1" = -n ] || exec /usr/bin/uname "$@"
echo "$NODE"
"""
# The file «packages» lists a node's updates. With «apt-fails», the upgrade says that, and fails.
# The scripts «after-install», «after-drain» and «after-reboot» play what follows those steps.
APT_GET = """\
#!/bin/sh
cd FOLDER/$NODE
case "$*" in
*autoremove) ;;
*--simulate*) [ ! -e packages ] || sed 's/.*/Inst & [1] (2 Ubuntu [amd64])/' packages ;;
*dist-upgrade)
  ! cat apt-fails 2>/dev/null || exit 100
  echo "$NODE installs" >>../log
  rm packages
  [ ! -e after-install ] || sh after-install ;;
esac
"""
# The real kubectl. The file «interrupt» names a command after which the play is killed.
KUBECTL = """\
#!/bin/sh
cd FOLDER
case "$1" in drain | uncordon) echo "$2 $1" >>log ;; esac
REAL "$@" || exit
[ "$1" != drain ] || [ ! -e "$2/after-drain" ] || (cd "$2" && sh after-drain && rm after-drain)
! grep -qsx "$1" interrupt || { rm interrupt; kill -INT "$(cat play-pid)"; sleep 60; }
"""
GOOD = "4 trial\n0 steady sound\n"
BAD = "4 trial\n4 condemned worse\n0 recovered\n0 recovered sound\n"
BAD_TWICE = "4 trial\n4 condemned worse\n1 stranded worse\n"
NOT_TRIED = "0 armed\n0 armed sound\n"
BAD_WITHOUT_TRIAL = "0 steady\n0 steady worse\n"
DEFAULTS = {"next": "1", "now": "0", "upgrade": "0", "life": "0 steady sound", "trial": GOOD}
PACKAGES = {"packages": "sed\nrunc"}
FINE: dict[str, str] = {}
FAILS, UNCHANGED, SERVER = {"trial": BAD}, {"next": "0"}, {"etcd": "/var/lib/etcd"}
WENT_BACK = UNCHANGED | {"life": "0 recovered sound"}
ARMED = UNCHANGED | {"life": "0 armed sound"}
GIVES_UP = {"until-reboot": '"wants_reboot": "it has failed its soak",'}
COMES_BACK = {"trial": "0 recovered sound"}


class Folders:
    """Plays the upgrade on nodes whose `trialboot`, apt, `ls` and reboot are stand-ins."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.names: list[str] = []
        self.variables: dict[str, object] = {"drain": False}
        self.write_program("connections/test.py", CONNECTION + IN_FOLDER + MAY_BE_AWAY)
        programs = {"trialboot": TRIALBOOT, "reboot-node": REBOOT, "ls": LS, "apt-get": APT_GET}
        for name, text in (programs | {"uname": UNAME}).items():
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
            "applications_note": f"{own}/applications-note",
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
        print(done.stdout, done.stderr)
        assert done.returncode == code
        return done.stdout

    def log(self) -> list[str]:
        return (self.folder / "log").read_text().splitlines()

    def who(self, deed: str) -> list[str]:
        return [line.split()[0] for line in self.log() if line.endswith(f" {deed}")]


def result_of(output: str, name: str) -> str:
    """Return the last cell of a node's row in the table."""
    return re.findall(rf"(?m)^{name}  +[-\d].*  (.*)", output)[-1]


@contextmanager
def served_urls(folder: Path) -> Iterator[str]:
    """Serve a URL for each node. It answers like an ingress controller, unless it is dead."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if not (folder / self.path[1:] / "url-is-dead").exists():
                self.send_error(404)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/{{{{ inventory_hostname }}}}"
        server.shutdown()
