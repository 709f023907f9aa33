"""Names the settings of a host that `trialboot doctor` can set and unset."""

from typing import Final

from trialboot.core.python_compat import TextEnum


class DoctorSetting(TextEnum):
    """A setting, by its name on the command line."""

    PANIC = "panic"
    WATCHDOG = "watchdog"
    WATCHDOG_IN_INITRD = "watchdog-in-initrd"
    METRICS = "metrics"
    CLUSTER_METRICS = "cluster-metrics"
    NETWORKD = "networkd"
    UPGRADES = "upgrades"


DEFAULT_SETTINGS: Final = (
    DoctorSetting.PANIC,
    DoctorSetting.WATCHDOG,
    DoctorSetting.WATCHDOG_IN_INITRD,
    DoctorSetting.UPGRADES,
    DoctorSetting.CLUSTER_METRICS,
)
"""What an armed host gets, unless its operator has opted out."""
