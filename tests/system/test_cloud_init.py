"""The example for cloud-init, run by Debian's cloud-init from a seed on the disk."""

import textwrap
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system import roots, toys
from tests.system.cluster_node import furnished, running
from tests.system.release import PACKAGING, make_key, make_repository
from tests.system.switch import Switch

pytestmark = pytest.mark.long

OLD = toys.KERNELS[0]
SEED = "var/lib/cloud/seed/nocloud"
# No metadata service and no mirror is asked, and the container's disk is left alone.
# It has no locales and no sshd.
OFFLINE = """\
datasource_list: [NoCloud]
network: {config: disabled}
apt: {preserve_sources_list: true}
growpart: {mode: "off"}
resize_rootfs: false
locale: false
ssh_genkeytypes: []
ssh: {emit_keys_to_console: false}
no_ssh_fingerprints: true
"""
QUICK = "[verify]\nminimum_settle_seconds = 2\nsettle_seconds = 2\ninterval_seconds = 1\n"


def test_cloud_init_installs_and_arms_node_on_first_boot(package: Path, tmp_path: Path) -> None:
    image = roots.root("bookworm", (*roots.BASE, "cloud-init"))
    with roots.copy(image, tmp_path / "image") as base, Switch() as switch:
        toys.lay(base)
        roots.chroot_run(base, ("apt-get", "-q", "update"))
        served = make_repository(base / "srv/release", package, make_key(tmp_path / "key.asc"))
        key = textwrap.indent((served / "trialboot.asc").read_text(), " " * 6)
        example = (PACKAGING / "examples/cloud-init.yaml").read_text()
        example = example.replace("      PUBLIC_KEY\n", key)
        write(base, f"{SEED}/user-data", example.replace("] REPOSITORY", "] file:/srv/release"))
        write(base, f"{SEED}/meta-data", "instance-id: n1\nlocal-hostname: n1\n")
        write(base, "etc/cloud/cloud.cfg.d/99-offline.cfg", OFFLINE)
        write(base, "etc/resolv.conf", "")
        write(base, "etc/trialboot/trialboot.d/90-test.toml", f"node.enabled = false\n{QUICK}")
        with (
            furnished(base, tmp_path / "n1") as place,
            running(place, tmp_path / "n1", "n1", switch, 11) as node,
        ):
            machine = node.machine
            machine.run(("cloud-init", "schema", "--config-file", f"/{SEED}/user-data"))
            code, said = machine.try_run(("cloud-init", "status", "--wait"), timeout=240)
            log = (place / "var/log/cloud-init-output.log").read_text()
            assert (code, said.split()[-1]) == (0, "done"), log
            machine.wait_for(("trialboot", "status", "--json"), '"pinned": true', timeout=120)
            state = node.state()
            assert (state["mode"], state["known_good"]["release"]) == ("armed", OLD)
            assert state["trouble"] == []
            assert "panic=10" in (place / "boot/grub/grub.cfg").read_text()
