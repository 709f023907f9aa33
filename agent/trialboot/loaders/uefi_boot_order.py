"""Reads which GRUBs UEFI firmware may start, and which of them has started this boot."""

from collections.abc import Iterator, Sequence
from itertools import takewhile

from trialboot.core.menus.efi import ACTIVE, LoadOption, format_partuuid
from trialboot.core.menus.esp_images import LoaderImage, is_grub_or_shim
from trialboot.core.menus.other_boot_menus import BootOrder
from trialboot.host.host import Host
from trialboot.loaders.boot_files import path_exists
from trialboot.loaders.esps import (
    Esp,
    find_esp_for_load_option,
    find_loader_image,
    include_clone_in_esp_partitions,
    read_esps,
)
from trialboot.loaders.uefi_boot_entries import (
    FirmwareEntry,
    read_boot_order_entries,
    read_current_boot_entry,
)


def read_firmware_boot_alternatives(host: Host) -> BootOrder | None:
    """Return what the firmware has started, and what it may start instead.

    None without UEFI, and if the entry of this boot is ours or no longer exists.
    """
    try:
        started = read_current_boot_entry(host)
        if started is None:
            return None
        order, esps = (
            list(read_boot_order_entries(host)),
            [include_clone_in_esp_partitions(host, esp) for esp in read_esps(host)],
        )
        numbers = [entry.number for entry in order]
    except OSError:
        return None
    # An entry that is not in the order was picked for this boot only.
    place = (*numbers, started.number).index(started.number)
    before = _find_entries_for_other_grub_images(host, order[:place], started, esps)
    after = _find_entries_for_other_grub_images(host, order[place:], started, esps)
    servers = (e for e in order[:place] if e.option.by_network and e.option.attributes & ACTIVE)
    # A rented server starts its rescue system by network: no advice may put the disk before that.
    ahead = order[:place] if started.number in numbers else takewhile(_is_network_boot, order)
    first = [*(entry.number for entry in ahead if _is_network_boot(entry)), started.number]
    unmounted = (
        started.option.partition
        if find_esp_for_load_option(started.option, esps) is None
        else None
    )
    return BootOrder(
        started=str(started),
        is_network=started.option.by_network,
        unmounted=format_partuuid(unmounted) if unmounted else "",
        before=next((str(entry) for entry in before), ""),
        server_before=next(map(str, servers), ""),
        put_first=",".join(f"{n:04X}" for n in dict.fromkeys((*first, *numbers))),
        other_esp=next(
            (str(e) for e in after if find_esp_for_load_option(e.option, esps) is None), ""
        ),
    )


def _is_network_boot(entry: FirmwareEntry) -> bool:
    return entry.option.by_network


def _find_entries_for_other_grub_images(
    host: Host, entries: Sequence[FirmwareEntry], started: FirmwareEntry, esps: Sequence[Esp]
) -> Iterator[FirmwareEntry]:
    """Yield the entries that start a different GRUB than this boot's, if its file exists."""
    own = find_esp_for_load_option(started.option, esps)
    for entry in entries:
        option = entry.option
        is_loader = is_grub_or_shim(option.file, host.architecture)
        if option.partition is None or not is_loader or not option.attributes & ACTIVE:
            continue
        esp = find_esp_for_load_option(option, esps)
        if esp is None:
            device = f"/dev/disk/by-partuuid/{format_partuuid(option.partition)}"
            is_other = option.partition != started.option.partition and path_exists(host, device)
        else:
            path = f"{esp.mount.place}{option.file}"
            is_same = esp == own and _do_options_lead_to_same_loader(
                host, esp, option, started.option
            )
            is_other = not is_same and path_exists(host, path)
        if is_other:
            yield entry


def _do_options_lead_to_same_loader(
    host: Host, esp: Esp, one: LoadOption, other: LoadOption
) -> bool:
    """Return whether two entries of an ESP lead to one loader.

    shim's fallback starts the installed loader, and puts a new entry for it first in the order.
    """
    if one.file.lower() == other.file.lower():
        return True
    first, second = (
        find_loader_image(host, esp.mount.place, e, (), esp.partitions) for e in (one, other)
    )
    return isinstance(first, LoaderImage) and first == second
