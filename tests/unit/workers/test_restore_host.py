"""The removal of the package on hosts whose boot loader is missing, or only read."""

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import pinned
from trialboot.core import daemon_paths
from trialboot.core.errors import LoaderError
from trialboot.core.trial.state import Decision
from trialboot.loaders.menu_files import read_menu
from trialboot.records import trial_records
from trialboot.workers.restore_host import restore_host_configuration

EXTLINUX = "default linux\nlabel linux\n  kernel /vmlinuz\n  append root=/dev/sda2\n"


def test_uninstall_on_never_pinned_host_succeeds_without_boot_loader(tmp_path):
    restore_host_configuration(folder_host(tmp_path))
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("evidence", ["the record", "our menu script"])
def test_uninstall_on_pinned_host_fails_if_boot_loader_is_missing(node, evidence):
    if evidence == "the record":
        trial_records.save_decision(
            node.host, Decision(trial=flat_trial(known_good=node.boot_set()))
        )
    else:
        pinned(node)
    (node.root / "boot/grub/grub.cfg").unlink()
    with pytest.raises(LoaderError, match=r"grub\.cfg"):
        restore_host_configuration(node.host)


def test_uninstall_leaves_unsupported_extlinux_menu_unchanged(tmp_path):
    """Even a record that cannot be read is no evidence that this loader was written."""
    host = folder_host(tmp_path)
    menu = write(tmp_path, "/boot/extlinux/extlinux.conf", EXTLINUX)
    write(tmp_path, f"{daemon_paths.STATE}/decision.json", "{")
    assert read_menu(host).untried
    restore_host_configuration(host)
    assert menu.read_text() == EXTLINUX
