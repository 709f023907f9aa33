"""What GRUB needs to take a one-shot: the script of 09_trialboot, and a RAID member's disk."""

import struct
import subprocess
from pathlib import Path

SCRIPT = Path(__file__).parents[2] / "packaging/node/grub/09_trialboot"
START = 8  # the partition's first sector
METADATA = bytes(range(256)) * 200


def disk(member: bytes) -> bytes:
    """A disk whose only partition is the member."""
    entry = struct.pack("<B3xB3xII", 0x80, 0xFD, START, 100)
    head = bytes(446) + entry + bytes(48) + b"\x55\xaa"
    return head.ljust(START * 512, b"\0") + member + METADATA


def own_block(carrier: str, **words: str) -> str:
    """What 09_trialboot writes for a carrier."""
    function = 'grub_quote() { cat; }; eval "$(sed -n \'/^own_block()/,/^}/p\' "$1")"; own_block'
    done = subprocess.run(
        ["/bin/sh", "-euc", function, "sh", str(SCRIPT)],
        env={
            "CARRIER": carrier,
            "CARRIER_UUID": carrier.partition(":")[2],
            "CARRIER_READ_ONLY": "",
            "PATH": "/usr/bin:/bin",
            **words,
        },
        capture_output=True,
        text=True,
        check=True,
    )
    return done.stdout
