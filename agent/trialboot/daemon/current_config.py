"""Holds the operator's configuration, and the mode that follows from it."""

from dataclasses import replace

from trialboot.config import (
    NO_MODE,
    PATH,
    Mode,
    read_config,
    read_config_ignoring_errors,
    read_mode,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError
from trialboot.core.trial.execution.armed_mode import (
    is_config_error_fatal,
    is_daemon_armed,
    is_pinned_but_config_lacks_mode,
)
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.daemon import journal_logging
from trialboot.daemon.state_publisher import StatePublisher
from trialboot.host.host import Host
from trialboot.records import trial_records


class CurrentConfig:
    """The configuration in force."""

    def __init__(self, host: Host, publisher: StatePublisher) -> None:
        """Read the configuration. Raises `ConfigError` for a mistake if nothing is pinned yet."""
        self._host = host
        self._publisher = publisher
        self._has_mode = True
        try:
            self.config = read_config(host)
        except ConfigError as error:
            mode = read_mode(host)
            if is_config_error_fatal(
                trial_records.read_decision(host),
                is_readable=not isinstance(error.__cause__, OSError),
                says_observe=mode is Mode.OBSERVE,
            ):
                raise
            self._has_mode = isinstance(mode, Mode)
            in_force = mode if isinstance(mode, Mode) else Mode.OBSERVE
            self.config = replace(read_config_ignoring_errors(host), mode=in_force)

    def read(self, trial: Trial) -> bool:
        """Read the configuration again. If it has a mistake, the previous one stays in force.

        Observe mode takes effect despite a mistake, so that the host can always be disarmed.
        Return False if a file cannot be read now.
        """
        before = self.config.mode
        is_readable = self._reload_config_files(trial)
        if self.config.mode is not before:
            journal_logging.log(f"mode {self.config.mode}, was {before}")
        return is_readable

    def _reload_config_files(self, trial: Trial) -> bool:
        mode = read_mode(self._host)
        is_readable = not isinstance(mode, Unknown) or mode is NO_MODE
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
        is_lost = is_pinned_but_config_lacks_mode(trial, has_mode=self._has_mode)
        self._publisher.set_trouble("mode", why if is_lost else "")
        return is_readable

    def mode(self, trial: Trial, next_boot: NextBoot | None) -> Mode:
        """Return the mode in force, not always the configured one: see `is_daemon_armed`."""
        says_armed = self.config.mode is Mode.ARMED
        armed = is_daemon_armed(trial, next_boot, says_armed=says_armed, has_mode=self._has_mode)
        return Mode.ARMED if armed else Mode.OBSERVE
