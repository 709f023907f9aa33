"""The menu entry by which a person boots the last kernel that worked."""

from pathlib import Path

from tests.unit.scenarios.node import node
from tests.unit.workers.debian_host import NEW, OLD
from trialboot.core.trial.execution.observe_mode import ObservedBoots
from trialboot.records import duration_and_counter_records


def test_entry_is_found_in_the_present_menu_while_its_kernel_is_there(tmp_path: Path) -> None:
    host = node(tmp_path)
    duration_and_counter_records.OBSERVED.save(
        host.host, ObservedBoots(good=host.look().running.boot_set)
    )
    assert host.install_next().look().good_entry == ""
    host.boots(NEW)
    assert host.look().good_entry == f"Debian GNU/Linux, with Linux {OLD}"
    host.host.path(host.image.format(OLD)).unlink()
    assert host.look().good_entry == ""
