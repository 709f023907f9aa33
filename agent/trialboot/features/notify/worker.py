"""trialboot-notify.service: passes events to the operator's programs.

Each program gets the events in the order in which they happened. One that fails is started again
for the same event when the daemon next starts this worker; its later events wait until then.
"""

from typing import Final

from trialboot.core.checks.operator_checks import OperatorCheckLevel, judge_operator_check_exit
from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import HostError
from trialboot.core.text.safe_text import to_printable_json
from trialboot.features.notify import queue
from trialboot.features.notify.rules.notification import (
    Notification,
    NotifiedEvent,
    PendingDelivery,
    format_notification_line,
    notification_to_json,
)
from trialboot.host.files import write_durably
from trialboot.host.host import Host
from trialboot.host.output import print_line
from trialboot.readers.operator_checks_and_notifiers import OperatorProgram, list_notifier_programs

SECONDS: Final = 30.0
"""The time limit of one program for one event."""
MAX_SECONDS: Final = 240.0
"""The time limit of all programs together; the service has a minute more (TimeoutStartSec=)."""
GIVEN_UP: Final = 86400.0
"""Seconds, within one boot, after which an event is dropped for a program that still fails."""
DOCUMENT: Final = f"{RUN}/notification.json"
"""The standard input of the last program that was run."""
TEST: Final = f"{RUN}/notify-test"
"""The operator creates this file to test all programs."""
_MAX_OUTPUT_BYTES: Final = 4096  # per program


def deliver_queued_notifications(host: Host) -> None:
    """Run the programs for all queued events. Raises `HostError` with those that failed."""
    name = host.read_text("/proc/sys/kernel/hostname").strip()
    programs = {program.name: program for program in list_notifier_programs(host)}
    _queue_test_event_if_requested(host, tuple(programs))
    until = host.monotonic() + MAX_SECONDS
    failed: dict[str, str] = {}
    while host.monotonic() < until and (queued := queue.read_oldest_queued_delivery(host, failed)):
        delivery = queued.delivery
        program = programs.get(delivery.program)
        why = _run_notifier(host, program, delivery.notification, name) if program else "is gone"
        print_line(f"{delivery.notification.event}: {delivery.program} {why or 'has taken it'}")
        if program and why and _seconds_in_queue(host, queued) < GIVEN_UP:
            failed[delivery.program] = why
        else:
            queue.remove_queued_delivery(queued)
    if failed:
        raise HostError("; ".join(f"{program} {why}" for program, why in failed.items()))


def _seconds_in_queue(host: Host, queued: queue.QueuedDelivery) -> float:
    """Return for how many seconds an event has certainly waited: at most the uptime.

    Otherwise a clock that is ahead until it is synchronised could make all events look years old.
    """
    return min(host.now().timestamp() - queued.since, host.uptime())


def _run_notifier(
    host: Host, program: OperatorProgram, notification: Notification, name: str
) -> str:
    """Run a program for an event; return why it failed, or an empty string."""
    if program.refusal:
        return f"was not run: {program.refusal}"
    document = host.path(DOCUMENT)
    content = to_printable_json(notification_to_json(notification, name), indent=1)
    try:
        write_durably(document, f"{content}\n".encode())
        ran = host.run_check(
            # The shell opens the document as standard input, and executes the program.
            [
                *("/bin/sh", "-c", 'document=$1; shift; exec "$@" <"$document"', "sh"),
                *(str(document), str(program.path)),
                *(str(notification.event), format_notification_line(notification, name)),
            ],
            seconds=SECONDS,
            most_bytes=_MAX_OUTPUT_BYTES,
            environment={"TRIALBOOT_BOOT": notification.boot},
        )
    except OSError as error:
        return f"was not run: {DOCUMENT}: {error.strerror}"
    except HostError as error:
        return f"was not run: it {error}"
    result = judge_operator_check_exit(
        program.name,
        OperatorCheckLevel.WANTED,
        code=ran.code,
        output=ran.output,
        seconds=ran.seconds,
    )
    return result.why


def _queue_test_event_if_requested(host: Host, programs: tuple[str, ...]) -> None:
    """Queue a test event for all programs, if the operator has asked for one."""
    if not host.exists(TEST):
        return
    host.path(TEST).unlink()
    notification = Notification(
        event=NotifiedEvent.TEST,
        text="a test of the notifications; nothing has happened",
        at=host.timestamp(),
        boot=host.boot_id(),
        kernel=host.read_text("/proc/sys/kernel/osrelease").strip(),
    )
    queue.enqueue_deliveries(
        host, (PendingDelivery(program=each, notification=notification) for each in programs)
    )
