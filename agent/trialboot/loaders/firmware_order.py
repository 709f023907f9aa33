"""Reads which GRUBs UEFI firmware may start, and which of them has started this boot."""

from collections.abc import Iterator, Sequence
from itertools import takewhile

from trialboot.core.loaders.boot_path import BootOrder
from trialboot.core.loaders.efi import ACTIVE, LoadOption, partition_name
from trialboot.core.loaders.esp_images import Image, is_grub
from trialboot.host.door import Host
from trialboot.loaders.boot_files import is_there
from trialboot.loaders.esps import Esp, esp_of, find_image, read_esps, with_twin
from trialboot.loaders.firmware_entries import FirmwareEntry, read_order, read_started


def read_boot_order(host: Host) -> BootOrder | None:
    """Return what the firmware has started, and what it may start instead.

    None without UEFI, and if the entry of this boot is ours or no longer exists.
    """
    try:
        started = read_started(host)
        if started is None:
            return None
        order, esps = list(read_order(host)), [with_twin(host, esp) for esp in read_esps(host)]
        numbers = [entry.number for entry in order]
    except OSError:
        return None
    # An entry that is not in the order was picked for this boot only.
    place = (*numbers, started.number).index(started.number)
    before = _other_grubs(host, order[:place], started, esps)
    after = _other_grubs(host, order[place:], started, esps)
    servers = (e for e in order[:place] if e.option.by_network and e.option.attributes & ACTIVE)
    # A rented server starts its rescue system by network: no advice may put the disk before that.
    ahead = order[:place] if started.number in numbers else takewhile(_is_by_network, order)
    first = [*(entry.number for entry in ahead if _is_by_network(entry)), started.number]
    unmounted = started.option.partition if esp_of(started.option, esps) is None else None
    return BootOrder(
        started=str(started),
        is_network=started.option.by_network,
        unmounted=partition_name(unmounted) if unmounted else "",
        before=next((str(entry) for entry in before), ""),
        server_before=next(map(str, servers), ""),
        put_first=",".join(f"{n:04X}" for n in dict.fromkeys((*first, *numbers))),
        other_esp=next((str(e) for e in after if esp_of(e.option, esps) is None), ""),
    )


def _is_by_network(entry: FirmwareEntry) -> bool:
    return entry.option.by_network


def _other_grubs(
    host: Host, entries: Sequence[FirmwareEntry], started: FirmwareEntry, esps: Sequence[Esp]
) -> Iterator[FirmwareEntry]:
    """Yield the entries that start a different GRUB than this boot's, if its file exists."""
    own = esp_of(started.option, esps)
    for entry in entries:
        option = entry.option
        is_loader = is_grub(option.file, host.architecture)
        if option.partition is None or not is_loader or not option.attributes & ACTIVE:
            continue
        esp = esp_of(option, esps)
        if esp is None:
            device = f"/dev/disk/by-partuuid/{partition_name(option.partition)}"
            is_other = option.partition != started.option.partition and is_there(host, device)
        else:
            path = f"{esp.mount.place}{option.file}"
            is_same = esp == own and _is_same_loader(host, esp, option, started.option)
            is_other = not is_same and is_there(host, path)
        if is_other:
            yield entry


def _is_same_loader(host: Host, esp: Esp, one: LoadOption, other: LoadOption) -> bool:
    """Return whether two entries of an ESP lead to one loader.

    shim's fallback starts the installed loader, and puts a new entry for it first in the order.
    """
    if one.file.lower() == other.file.lower():
        return True
    first, second = (
        find_image(host, esp.mount.place, e, (), esp.partitions) for e in (one, other)
    )
    return isinstance(first, Image) and first == second
