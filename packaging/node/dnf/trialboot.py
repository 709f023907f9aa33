# noqa: INP001  dnf loads it by its path
"""dnf4 plugin: notifies trialboot when a transaction begins, with its plan, and when it ends.

It calls apt's hook to write the notes. No error in this plugin reaches dnf. It only stops a
removal of trialboot after which the host would boot what has failed.
It runs on the distribution's Python (3.6 and later), and uses only dnf and the standard library.
"""

import atexit
import os
import subprocess  # noqa: TID251  a plugin of dnf, not part of the agent
import tempfile
from contextlib import suppress
from pathlib import Path

import dnf

HOOK = "/usr/lib/trialboot/package-hook"
NOTICE = "/usr/lib/trialboot/package-notice"
SPOOL = Path("/var/lib/trialboot/spool")
PYTHON = "/usr/lib/trialboot/python/bin/python3"
REFUSED = 3
"""The exit code with which trialboot refuses its removal."""
PATIENCE = 10
"""The timeout for each of our programs, in seconds; the hook takes milliseconds."""

ACTIONS = {
    "Removed": "remove",
    "Upgraded": "replaced",
    "Downgraded": "replaced",
    "Obsoleted": "replaced",
    "Reinstalled": "replaced",
}


class Trialboot(dnf.Plugin):
    """Reports the start and end of dnf's transactions, unless they use another installroot."""

    name = "trialboot"

    def __init__(self, base, cli):
        super().__init__(base, cli)
        self._running = False

    def resolved(self):
        """Refuse a removal now: after a refusal by %preun, rpm still removes our dependencies."""
        refusal = ""
        with suppress(Exception):
            refusal = self._why_removal_is_refused()
        if refusal:
            raise dnf.exceptions.Error(refusal)

    def _why_removal_is_refused(self):
        removed = (item.name for item in self.base.transaction if item.action_name == "Removed")
        if self.base.conf.installroot != "/" or self.name not in removed:
            return ""
        check = [PYTHON, "-I", "-B", "-m", "trialboot.workers.check_removal"]
        with tempfile.TemporaryFile() as said:
            code = subprocess.call(check, stderr=said, timeout=6 * PATIENCE)
            said.seek(0)
            return said.read().decode("utf-8", "replace").strip() if code == REFUSED else ""

    def pre_transaction(self):
        """Leave a note with the plan before the first package is touched."""
        with suppress(Exception):
            self._begin()

    def transaction(self):
        """Leave a note that the transaction has ended."""
        with suppress(Exception):
            self._end()

    def _begin(self):
        if self.base.conf.installroot != "/" or not SPOOL.is_dir():
            return
        # A changed reason («mark install») changes no package.
        items = [item for item in self.base.transaction if item.action_name != "Reason Change"]
        if not items:
            return
        # dnf does not call transaction() after a transaction that failed.
        self._running = True
        atexit.register(self.transaction)
        call_hook("begin", "".join(map(plan_line, items)))

    def _end(self):
        if self._running:
            self._running = False
            call_hook("end")
            if os.access(NOTICE, os.X_OK):
                run([NOTICE], stdin=subprocess.DEVNULL, stdout=2)


def plan_line(item):
    """Return one line of the plan; as in apt's plan, the name comes first."""
    action = ACTIONS.get(item.action_name, item.action_name.lower())
    version = f"{item.epoch or 0}:{item.version}-{item.release}"
    return f"{item.name} {action} {version}.{item.arch}\n"


def call_hook(event, plan=""):
    """Run the hook for an event; as with apt, the plan follows the first empty line.

    The plan is passed as a file, because dnf leaves SIGPIPE at its default: a hook that exited
    without reading a pipe would kill dnf.
    """
    with tempfile.TemporaryFile() as told:
        told.write(f"\n{plan}".encode("utf-8", "replace"))
        told.seek(0)
        run(
            [HOOK, event],
            stdin=told,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env=dict(os.environ, DPKG_HOOK_ACTION="dnf", DPKG_ROOT=""),
        )


def run(argv, **options):
    """Run one of our programs to completion, and ignore its exit status."""
    subprocess.run(argv, check=False, timeout=PATIENCE, **options)
