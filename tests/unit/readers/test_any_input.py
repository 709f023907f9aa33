"""Whatever files hold, their parsers answer, or refuse them with an error that callers expect."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.bpf.objects import build
from tests.fakes.boot_programs import uefi_program
from tests.fakes.damage import damaged
from tests.fakes.kernel_images import kernel_image, plain_image
from tests.fakes.module_files import module, note
from tests.fakes.netlink_messages import bpf_filter, device
from tests.programs import require_program
from tests.unit.core.formats.compressed_files import PACKED, cut
from tests.unit.core.formats.rpm_headers import KERNEL, header
from tests.unit.readers.cni.nodes import CILIUM
from tests.unit.readers.cni.samples import BOOT, CALICO
from tests.unit.readers.hardware.devlink_answers import FOUND, WAITING, ended
from tests.unit.readers.hardware.devlink_answers import kernel as kernel_of
from tests.unit.readers.package_records import RECORD, TEXT, WHOLE
from trialboot.core.errors import HostError
from trialboot.core.formats import cpio_archive, elf, pe
from trialboot.core.formats import kernel_image as kernelimage
from trialboot.core.formats.rpm_header import parse_header
from trialboot.core.settings.probe_targets import parse_api_service_from_environ
from trialboot.core.update.kernel_config import parse_relevant_kernel_options
from trialboot.features.doctor import read_host_settings
from trialboot.features.load_test.rules.bpf_object import patch_object_for_libbpf
from trialboot.features.load_test.rules.iproute2_object import parse_iproute2_object
from trialboot.host.network import rtnetlink
from trialboot.readers import (
    boot_time_settings,
    ebpf,
    kernel,
    modules,
    package_hook_notes,
    packages,
    reboot_required_files,
)
from trialboot.readers.cni.configuration import parse_cni_configuration
from trialboot.readers.cni.containers import (
    parse_cgroup_membership,
    parse_container_name_and_image,
)
from trialboot.readers.cni.logs import parse_bpf_refusals
from trialboot.readers.hardware import firmware_versions, interfaces
from trialboot.readers.hardware.devlink import read_devlink_firmware_versions
from trialboot.readers.links_and_routes import routes

require_program("clang")

Parse = Callable[[bytes], object]


def text(parse: Callable[[str], object]) -> Parse:
    return lambda raw: parse(raw.decode(errors="replace"))


def module_file(raw: bytes) -> object:
    return modules.parse_module_file(lambda length, at: raw[at : at + length], len(raw))


def uefi_file(raw: bytes) -> object:
    headers = pe.parse_headers(raw)
    return headers and pe.resolve_long_section_names(headers.sections, raw)


def message(parse: Callable[..., object]) -> Parse:
    return lambda raw: parse(raw, {0: "none", 1: "lo"})


MESSAGES = {
    "link": rtnetlink.parse_link,
    "address": rtnetlink.parse_address,
    "route": message(routes.parse_route),
    "rule": message(routes.parse_rule),
    "neighbour": rtnetlink.parse_neighbour,
    "tunnel": rtnetlink.parse_tunnel_endpoint,
}
ROUTES = b"eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0   \n"
LOG = b"2024-05-01T09:55:00.1Z stderr F failed to probe\n"
PARSERS: dict[str, tuple[Parse, bytes]] = {
    "a kernel module": (module_file, module("parm=a:b", build_id=b"i")),  # codespell:ignore parm
    "its words": (lambda raw: elf.parse_module_parameters(elf.parse_modinfo(raw)), b"\0a=b\0"),
    "its notes": (elf.parse_build_id, note(b"x", owner=b"Linux\0") + note(b"id")),
    "a header of rpm": (parse_header, header(*KERNEL)),
    "dpkg's database": (packages.parse_dpkg_status, TEXT.encode()),
    "apt's history": (packages.parse_last_apt_history_record, RECORD.encode()),
    "a note of a hook": (text(package_hook_notes.parse_package_hook_note), WHOLE.encode()),
    "a kernel of x86": (kernelimage.parse_x86_version_banner, kernel_image("6.1")[:0x700]),
    "another kernel": (kernelimage.find_version_banner, plain_image("6.1")[:0x2000]),
    "a packed kernel": (kernelimage.find_compressed_kernel, b"MZ\0\0zimg".ljust(64, b"\0")),
    "the version of a kernel": (text(kernel.parse_kernel_build_string), b"6.1.0 (a@b) #1 SMP"),
    "a program for UEFI": (uefi_file, uefi_program(__text=b"code", __sbatlevel=b"level")),
    "a member of an archive": (
        partial(cpio_archive.parse_member_header, at=512),
        cpio_archive.END,
    ),
    **{f"packed by {name}": (cut, packed[:200]) for name, packed in PACKED.items()},
    "a container": (
        parse_container_name_and_image,
        b'{"annotations": {"Image": "a"}, "Config": {"Labels": 1}}',
    ),
    "an environment": (parse_api_service_from_environ, b"KUBERNETES_SERVICE_HOST=10.0.0.1\0"),
    "GRUB's menu": (
        text(read_host_settings.find_grub_scripts_before_ours),
        b"### BEGIN /etc/grub.d/00 ###\n",
    ),
    "what asks for a reboot": (
        text(reboot_required_files.parse_reboot_required_packages),
        b"linux-base\n",
    ),
    "options of a kernel": (text(parse_relevant_kernel_options), b"CONFIG_BPF=y\n"),
    "revisions of microcode": (
        text(firmware_versions.parse_microcode_revisions),
        b"microcode\t: 0x1\n",
    ),
    "versions of a GPU": (
        text(firmware_versions.parse_nvidia_gpu_information),
        b"Model: \t NVIDIA\nVideo BIOS: \t 92.00\n",
    ),
    "a driver's words": (interfaces.parse_driver_info, b"\3\0\0\0ice".ljust(196, b"\0")),
    "tables of routes": (
        text(lambda table: interfaces.parse_default_route_links(table, table)),
        ROUTES,
    ),
    "sysctl.d": (text(boot_time_settings.parse_sysctl_conf), b"-net/ipv4/ip_forward = 1\n"),
    "modprobe.d": (
        text(boot_time_settings.parse_modprobe_conf),
        b"install a /bin/false\noptions b c=1 \\\n d\n",
    ),
    "a CNI configuration": (partial(parse_cni_configuration, "a.conflist"), CALICO),
    "devlink's devices": (
        lambda raw: read_devlink_firmware_versions(kernel_of(FOUND + ended(2), raw)),
        WAITING,
    ),
    "control groups": (text(parse_cgroup_membership), b"0::/kubepods/pod" + CILIUM.encode()),
    "a container's log": (text(partial(parse_bpf_refusals, boot=BOOT)), LOG),
    "an object": (patch_object_for_libbpf, build("cilium")),
    "an object of iproute2": (parse_iproute2_object, build("iproute2")),
    "the loaded modules": (text(modules.parse_proc_modules), b"ext4 999424 2 a,b, Live 0x0\n"),
    "modules.dep": (text(modules.parse_modules_dep), b"kernel/plain.ko:\n"),
    "modules.builtin": (text(modules.parse_modules_builtin), b"kernel/plain.ko\n"),
    "netlink's device": (rtnetlink.parse_link, device(2, "eth0", "veth")),
    "netlink's filter": (ebpf.parse_tc_bpf_filter, bpf_filter(42, "name")),
    **{f"netlink's {name}": (parse, b"\2".ljust(80, b"\4")) for name, parse in MESSAGES.items()},
}
REFUSED = ("an object", "an object of iproute2", "the loaded modules", "modules.", "netlink's")
"""Their parsers raise an error."""


@pytest.mark.parametrize("name", PARSERS)
@given(st.data())
def test_fuzzed_input_parses_deterministically_or_raises_expected_error(
    name: str, data: st.DataObject
) -> None:
    parse, whole = PARSERS[name]
    behind = st.binary(max_size=300).map(lambda tail: whole[: len(tail) % 64] + tail)
    raw = data.draw(damaged(whole) | behind)
    refusals = (ValueError, HostError, OSError) if name.startswith(REFUSED) else ()
    with suppress(*refusals):
        assert parse(raw) == parse(raw)
