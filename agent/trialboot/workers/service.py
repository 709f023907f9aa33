"""Runs a worker as a service: its work, its exit code, and the file that says why it failed."""

import atexit
import gc
from collections.abc import Callable
from dataclasses import replace

from trialboot.core.errors import BootStoreFullError, HostError, StoreError, TrialbootError
from trialboot.core.record_codec import stored_class_name
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.host.host import Host
from trialboot.host.output import print_error, print_line
from trialboot.records.worker_trouble import Trouble, clear_worker_trouble, worker_trouble_record


def run_worker_main(worker: str, work: Callable[[Host], None]) -> int:
    """Do the work of a worker on this host; if it fails, store why for the daemon."""
    atexit.register(gc.freeze)  # taking all classes apart at the end costs a tenth of a short run
    host = Host()
    # A worker killed at its time limit stores no reason, and an older one must not be read then.
    clear_worker_trouble(host, worker)
    try:
        work(host)
    except TrialbootError as error:
        print_error(str(error))
        _store_worker_failure(host, worker, error, str(error))
        return error.exit_code
    except OSError as error:  # a disk error, for example; the message names the file
        print_error(str(error))
        _store_worker_failure(host, worker, error, str(error))
        return HostError.exit_code
    except Exception as error:  # a bug in trialboot: «failed» alone would help nobody
        why = f"a fault in trialboot: {mask_secrets(repr(error))}"
        _store_worker_failure(host, worker, error, why)
        raise
    return 0


def _store_worker_failure(host: Host, worker: str, error: Exception, why: str) -> None:
    trouble = Trouble(kind=stored_class_name(type(error)), why=why)
    if isinstance(error, BootStoreFullError):
        trouble = replace(trouble, place=error.place, lacks=error.lacks)
    save_if_possible(lambda: worker_trouble_record(worker).save(host, trouble))


def print_to_journal_and_console(text: str) -> None:
    """Print a line while the machine goes down, for both the journal and the console."""
    print_line(f"trialboot: {text}")


def save_if_possible(save: Callable[[], object]) -> None:
    """Call `save` for a file that is not essential; on a full disk only print the error."""
    try:
        save()
    except StoreError as full:
        print_error(str(full))
