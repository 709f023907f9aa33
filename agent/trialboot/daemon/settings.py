"""Holds the operator's configuration, and the mode that follows from it."""

from dataclasses import replace

from trialboot.config import PATH, Mode, read_config, read_mode, read_right_part
from trialboot.core.errors import ConfigError
from trialboot.core.facts import Unknown
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.values import Decision, Trial
from trialboot.daemon import journal
from trialboot.daemon.state import StatePublisher
from trialboot.host.door import Host
from trialboot.writers import store


class CurrentConfig:
    """The configuration in force."""

    def __init__(self, host: Host, publisher: StatePublisher) -> None:
        """Read the configuration. Raises `ConfigError` for a mistake if nothing is pinned yet.

        A mistake must not keep the daemon from observing, giving the loader back or judging a
        trial: with the valid part of the files, a bad candidate is still rolled back. A file that
        cannot be read does not count as a mistake, because nobody would come to correct it.
        """
        self._host = host
        self._publisher = publisher
        self._has_mode = True
        try:
            self.config = read_config(host)
        except ConfigError as error:
            mode, is_mistake = read_mode(host), not isinstance(error.__cause__, OSError)
            if is_mistake and mode is not Mode.OBSERVE and not _is_pinned(host):
                raise
            self._has_mode = isinstance(mode, Mode)
            in_force = mode if isinstance(mode, Mode) else Mode.OBSERVE
            self.config = replace(read_right_part(host), mode=in_force)

    def read(self, trial: Trial) -> bool:
        """Read the configuration again. If it has a mistake, the previous one stays in force.

        Observe mode takes effect despite a mistake, so that the host can always be disarmed.
        Return False if a file cannot be read now.
        """
        before = self.config.mode
        is_readable = self._read(trial)
        if self.config.mode is not before:
            journal.log(f"mode {self.config.mode}, was {before}")
        return is_readable

    def _read(self, trial: Trial) -> bool:
        mode, is_readable = read_mode(self._host), True
        try:
            self.config = read_config(self._host)
            self._publisher.clear_trouble("configuration")
        except ConfigError as error:
            self._publisher.set_trouble("configuration", str(error))
            is_readable = not isinstance(error.__cause__, OSError)
            if mode is not Mode.OBSERVE:
                return is_readable
            self.config = replace(self.config, mode=Mode.OBSERVE)
        self._has_mode = not isinstance(mode, Unknown)
        why = f'{PATH} has no mode: this host stays armed; write mode = "armed" or "observe"'
        self._publisher.set_trouble("mode", why if self._has_lost_mode(trial) else "")
        return is_readable

    def mode(self, trial: Trial, outlook: Outlook | None) -> Mode:
        """Return the configured mode, but observe if trialboot can only read this boot loader.

        A file that has lost its mode does not disarm a host.
        """
        if outlook is not None and not outlook.controlled:
            return Mode.OBSERVE
        return Mode.ARMED if self._has_lost_mode(trial) else self.config.mode

    def _has_lost_mode(self, trial: Trial) -> bool:
        return trial.pinned and not self._has_mode


def _is_pinned(host: Host) -> bool:
    record = store.read_decision(host)
    return isinstance(record, Decision) and record.trial.pinned
