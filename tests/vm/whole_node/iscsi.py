"""An iSCSI target on the cluster's switch: Debian's tgt, with one empty disk."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from tests.system import roots
from tests.system.kubeserver import KubeServer
from tests.system.switch import SERVER
from tests.vm import command

_SERVE: Final = f"""
truncate --size=32M /srv/disk
tgtd --foreground --iscsi portal={SERVER}:3260 &
until tgtadm --mode system --op show; do sleep 1; done
tgtadm --mode target --op new --tid 1 --targetname iqn.2000-01.com.example:database
tgtadm --mode logicalunit --op new --tid 1 --lun 1 --backing-store /srv/disk
tgtadm --mode target --op bind --tid 1 --initiator-address ALL
touch /srv/ready
wait
"""
_START_SECONDS: Final = 60


@contextmanager
def target(folder: Path, server: KubeServer) -> Iterator[None]:
    """Serve the volume of database.yaml at the address of the API server."""
    with roots.copy(roots.root("bookworm", ("tgt",)), folder) as place:
        inside = ("unshare", "--pid", "--kill-child=KILL", f"--root={place}", "--mount-proc")
        log = folder / "tgtd.log"
        words = (*server.enter, *roots.CLEAN, *inside, "sh", "-ec", _SERVE)
        with command.start(words, log) as process:
            try:
                for _ in range(_START_SECONDS):
                    if command.ended(process, 1) or (place / "srv/ready").exists():
                        break
                assert (place / "srv/ready").exists(), log.read_text()
                yield
            finally:
                process.kill()
