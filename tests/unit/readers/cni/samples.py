"""A CNI configuration and the time span of a boot, for the tests of the readers."""

from tests.unit.readers.cni.nodes import BEGAN, NOW
from trialboot.readers.cni.pods import BootTimeSpan

CALICO = b'{"name": "k8s", "plugins": [{"type": "calico"}, {"type": "portmap"}]}'


BOOT = BootTimeSpan(began=BEGAN, now=NOW.timestamp())
"""2024-05-01, 09:50 to 10:00 UTC."""
