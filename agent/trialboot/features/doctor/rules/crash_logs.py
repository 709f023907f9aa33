"""Judges which evidence of a crash a host keeps for the boot after it."""

from trialboot.features.doctor.rules.facts_and_rows import DoctorFacts, DoctorRow, fine, note


def check_panic_logs_are_saved(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether a panic can be distinguished from a power cut."""
    keepers = host.keepers
    if keepers is None:
        return None
    named = ((f"pstore ({keepers.pstore})", keepers.pstore), ("kdump", keepers.kdump))
    savers = " and ".join(name for name, is_there in named if is_there)
    watchdog = "; the watchdog may report its resets" if keepers.watchdog else ""
    if savers:
        return fine(f"a panic is saved by {savers}{watchdog}")
    if keepers.lost:
        found = f"the log of a panic is not found, because {keepers.lost}{watchdog}"
        return note(found, "change that setting, or a panic looks like a power cut")
    found = f"a panic leaves no log, and looks like a power cut{watchdog}"
    return note(found, "load efi_pstore or ramoops, or set up kdump")
