"""The system bus: the daemon's name and methods, and its calls to systemd and logind.

dbus-python adds its watches to a GLib main context. ctypes iterates that context, so PyGObject
(2 to 8 MiB) is not needed. Only one thread uses the bus.
"""

import ctypes
from collections.abc import Callable
from typing import Any, Final, NamedTuple

import dbus
import dbus.service
from dbus.mainloop.glib import DBusGMainLoop

from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.text.safe_text import escape_to_single_line
from trialboot.daemon import journal_logging
from trialboot.host.host import call_dbus_method
from trialboot.host.systemd import MANAGER
from trialboot.host.systemd import NAME as SYSTEMD

NAME: Final = "org.trialboot1"
PATH: Final = "/org/trialboot1"
INTERFACE: Final = "org.trialboot1.Manager"
_GLIB: Final = "libglib-2.0.so.0"  # by soname: ctypes' library search would start programs
_LOGIND: Final = "org.freedesktop.login1"
_END_TARGETS: Final = ("shutdown.target", "rescue.target", "emergency.target")
_ACTIVE_STATE, _JOB_TYPE, _JOB_PATH, _UP = 3, 8, 9, ("active", "activating", "reloading")
"""Indexes into a unit as ListUnitsByNames returns it (org.freedesktop.systemd1(5)), and states."""

JobDone = Callable[[str, str, str], None]
"""Called with the job's path, its unit's name and the result: `done`, `failed`, `timeout`, ..."""


class BusMethodCallbacks(NamedTuple):
    """What the methods do that are not events of the trial. Each marks work as due."""

    verify: Callable[[], None]
    snapshot: Callable[[], None]
    node: Callable[[], None]
    fleet: Callable[[], None]
    reload: Callable[[], None]


class DaemonBusMethods(dbus.service.Object):
    """The daemon's bus methods. The bus policy allows all to root, and only `Status` to others."""

    def __init__(
        self,
        connection: Any,
        status: Callable[[], str],
        request: Callable[[tuple[str, ...]], None],
        why_not: Callable[[tuple[str, ...]], str],
        triggers: BusMethodCallbacks,
    ) -> None:
        super().__init__(connection, PATH)
        self._connection = connection
        self._status = status
        self._request = request
        self._why_not = why_not
        self._triggers = triggers

    @dbus.service.signal(INTERFACE, signature="ss")
    def PhaseChanged(self, phase: str, meaning: str) -> None:
        """Signal that the phase has changed; `Status` returns the details."""

    @dbus.service.method(INTERFACE, out_signature="s")
    def Status(self) -> str:
        """Return the state file's JSON."""
        return self._status()

    @dbus.service.method(INTERFACE, in_signature="as", out_signature="s", sender_keyword="sender")
    def WhyNot(self, request: list[str], sender: str | None = None) -> str:
        """Return why a request would be refused now; empty if it would not. Nothing is done.

        A request is a command's name, followed by the arguments of the method that carries it out.
        """
        self._require_root(sender)
        return escape_to_single_line(self._why_not(tuple(map(str, request))))

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def Retry(self, sender: str | None = None) -> None:
        """Allow another trial of boot sets that have failed."""
        self._submit_request_if_root("retry", sender)

    @dbus.service.method(INTERFACE, in_signature="s", sender_keyword="sender")
    def RetryOne(self, fingerprint: str, sender: str | None = None) -> None:
        """Allow another trial of one boot set that has failed."""
        self._submit_request_if_root("retry", sender, fingerprint)

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def Allow(self, sender: str | None = None) -> None:
        """Allow a trial of the boot set that a failed pre-check has refused."""
        self._submit_request_if_root("allow", sender)

    @dbus.service.method(INTERFACE, in_signature="ss", sender_keyword="sender")
    def Hold(self, why: str, until: str, sender: str | None = None) -> None:
        """Try no change until `Release`, or until a time in UTC if that is not empty."""
        self._submit_request_if_root("hold", sender, why, until)

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def Release(self, sender: str | None = None) -> None:
        """Try changes again."""
        self._submit_request_if_root("release", sender)

    @dbus.service.method(INTERFACE, in_signature="s", sender_keyword="sender")
    def GoAlone(self, why: str, sender: str | None = None) -> None:
        """Allow the armed candidate a trial without the fleet's permission."""
        self._submit_request_if_root("go-alone", sender, why)

    @dbus.service.method(INTERFACE, in_signature="s", sender_keyword="sender")
    def RollBack(self, why: str, sender: str | None = None) -> None:
        """Mark the running boot set as failed, and reboot into the one before it."""
        self._submit_request_if_root("roll-back", sender, why)

    @dbus.service.method(INTERFACE, in_signature="s", sender_keyword="sender")
    def Bless(self, why: str, sender: str | None = None) -> None:
        """Make the running boot set the known-good."""
        self._submit_request_if_root("bless", sender, why)

    @dbus.service.method(INTERFACE, in_signature="s", sender_keyword="sender")
    def Drill(self, failure: str, sender: str | None = None) -> None:
        """Prepare a drill: the next boot ends in a `panic`, `hang` or lost `network`."""
        self._submit_request_if_root("drill", sender, failure)

    @dbus.service.method(INTERFACE, in_signature="s", sender_keyword="sender")
    def CallOffDrill(self, why: str, sender: str | None = None) -> None:
        """Cancel a drill that has not booted yet."""
        self._submit_request_if_root("call-off-drill", sender, why)

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def Verify(self, sender: str | None = None) -> None:
        """Verify this boot once more."""
        self._require_root(sender)
        self._triggers.verify()

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def Look(self, sender: str | None = None) -> None:
        """Take a new snapshot of the next boot."""
        self._require_root(sender)
        self._triggers.snapshot()

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def LookAtNode(self, sender: str | None = None) -> None:
        """Check whether the Node object in the cluster matches the desired state."""
        self._require_root(sender)
        self._triggers.node()

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def LookAtBoard(self, sender: str | None = None) -> None:
        """Read the rollout board again: the waiting candidate may have permission by now."""
        self._require_root(sender)
        self._triggers.fleet()

    @dbus.service.method(INTERFACE, sender_keyword="sender")
    def Reload(self, sender: str | None = None) -> None:
        """Read the configuration again."""
        self._require_root(sender)
        self._triggers.reload()

    def _require_root(self, sender: str | None) -> None:
        """Raise a D-Bus error unless the caller is root."""
        # The bus policy requires root already, but an operator can edit that file.
        if self._connection.get_unix_user(sender) != 0:
            raise dbus.exceptions.DBusException(
                "only root may", name="org.freedesktop.DBus.Error.AccessDenied"
            )

    def _submit_request_if_root(self, request: str, sender: str | None, *arguments: str) -> None:
        self._require_root(sender)
        try:
            self._request((request, *map(str, arguments)))
        except TrialbootError as error:
            raise dbus.exceptions.DBusException(
                escape_to_single_line(str(error)), name=f"{NAME}.Error"
            ) from error


class Bus:
    """The daemon's only connection to the system bus."""

    def __init__(self) -> None:
        DBusGMainLoop(set_as_default=True)
        self._glib = ctypes.CDLL(_GLIB)
        self._glib.g_main_context_iteration.argtypes = (ctypes.c_void_p, ctypes.c_int)
        try:
            self.connection = dbus.SystemBus()
        except dbus.exceptions.DBusException as error:
            raise HostError(f"system bus: {error.get_dbus_message()}") from error

    def fileno(self) -> int:
        """Return the descriptor that is readable when a message has arrived."""
        return int(self.connection.get_unix_fd())

    def dispatch_messages(self) -> bool:
        """Handle all messages that have arrived, and return whether there was one.

        Call it before every sleep: a signal that arrives during a blocking call is queued in
        libdbus, and the descriptor does not become readable for it.
        """
        had_message = False
        while self._glib.g_main_context_iteration(None, 0):
            had_message = True
        return had_message

    def acquire_name(self) -> None:
        """Request our name on the bus. Raises `HostError` if another daemon has it."""
        reply = self.connection.request_name(NAME, dbus.bus.NAME_FLAG_DO_NOT_QUEUE)
        if reply != dbus.bus.REQUEST_NAME_REPLY_PRIMARY_OWNER:
            raise HostError(
                f"{NAME} is taken: another trialbootd runs (systemctl status trialbootd)"
            )

    def watch_jobs(self, done: JobDone) -> None:
        """Call `done` whenever a systemd job ends."""
        call_dbus_method(*MANAGER, "Subscribe")
        self._subscribe_to_signal(
            SYSTEMD,
            "JobRemoved",
            lambda _id, job, unit, result: done(str(job), str(unit), str(result)),
        )

    def watch_startup_finished(self, finished: Callable[[], None]) -> None:
        """Call `finished` when the system has started. Needs the subscription of `watch_jobs`."""
        self._subscribe_to_signal(SYSTEMD, "StartupFinished", lambda *_times: finished())

    def watch_shutdown(self, ordered: Callable[[], None], called_off: Callable[[], None]) -> None:
        """Call `ordered` when a shutdown is ordered, and `called_off` when it is cancelled.

        Services keep running while a program delays the shutdown, as the kubelet does to end pods.
        """
        self._subscribe_to_signal(
            _LOGIND, "PrepareForShutdown", lambda begins: ordered() if begins else called_off()
        )

    def _subscribe_to_signal(self, service: str, signal: str, call: Callable[..., None]) -> None:
        self.connection.add_signal_receiver(
            call,
            signal_name=signal,
            dbus_interface=f"{service}.Manager",
            bus_name=service,
            path=_dbus_object_path(service),
        )

    def has_startup_finished(self) -> bool:
        """Return whether `StartupFinished` was sent: all startup jobs have ended.

        See `manager_check_finished` in systemd's src/core/manager.c. Raises `HostError`.
        """
        return bool(_get_manager_property(SYSTEMD, "FinishTimestampMonotonic") != 0)

    def firmware_and_loader_seconds(self) -> float:
        """Return how long firmware and boot loader took; 0 if the firmware does not report it.

        UEFI hosts report it, through ACPI or systemd-boot. Raises `HostError`.
        """
        return float(_get_manager_property(SYSTEMD, "FirmwareTimestampMonotonic")) / 1e6

    def start_unit(self, unit: str) -> str:
        """Queue the start of a unit; return the path of the job. `watch_jobs` reports its end."""
        return str(call_dbus_method(*MANAGER, "StartUnit", unit, "replace"))

    def start_unit_during_shutdown(self, unit: str) -> str:
        """Do as `start_unit`, which systemd refuses now because it would cancel the shutdown.

        The unit's dependencies are still up, because they stop after the daemon. The shutdown does
        not stop such a unit.
        """
        return str(call_dbus_method(*MANAGER, "StartUnit", unit, "ignore-dependencies"))

    def unit_job_path(self, unit: str) -> str:
        """Return the path of a unit's job, or an empty string. Raises `HostError`.

        A oneshot service keeps its job until it exits.
        """
        (status,) = call_dbus_method(
            *MANAGER, "ListUnitsByNames", dbus.Array([unit], signature="s")
        )
        return "" if str(status[_JOB_PATH]) == "/" else str(status[_JOB_PATH])

    def is_system_going_down(self) -> bool:
        """Return whether the system shuts down, soft-reboots or enters rescue mode.

        True as soon as logind informs the services that delay a shutdown (the kubelet then begins
        to end pods), or systemd queues the shutdown jobs. So it is already true when we learn that
        one of these jobs has cancelled another. `SystemState` cannot replace this: it is
        `starting` while any boot job is left, including the cancelled one (`manager_state`,
        systemd's src/core/manager.c). Raises `HostError` if systemd or logind does not answer.
        """
        units = call_dbus_method(
            *MANAGER, "ListUnitsByNames", dbus.Array(_END_TARGETS, signature="s")
        )
        if any(str(unit[_ACTIVE_STATE]) in _UP or unit[_JOB_TYPE] == "start" for unit in units):
            return True
        return bool(_get_manager_property(_LOGIND, "PreparingForShutdown"))


def ask_systemd(question: Callable[[], object], what: str, *, otherwise: bool) -> bool:
    """Return the answer to a question; `otherwise` if systemd does not answer."""
    try:
        return bool(question())
    except HostError as error:
        journal_logging.log(f"not known whether {what}: {error}")
        return otherwise


def is_system_shutting_down(bus: Bus) -> bool:
    """Return whether the system goes down; False if unknown, so that no verdict is lost."""
    return ask_systemd(bus.is_system_going_down, "the system goes down", otherwise=False)


def _get_manager_property(service: str, name: str) -> Any:
    manager = f"{service}.Manager"
    return call_dbus_method(
        service, _dbus_object_path(service), dbus.PROPERTIES_IFACE, "Get", manager, name
    )


def _dbus_object_path(service: str) -> str:
    return f"/{service.replace('.', '/')}"
