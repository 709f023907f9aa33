"""Finds the files that released versions wrote, in `records/VERSION/PART`.

A part is laid out as on the node. It is a moment of the release's life on a virtual machine
(`python3 -m tests.vm.released VERSION FOLDER`), or one of these, which the release's own code
wrote elsewhere:

- `raid`, `systemd-boot`: on folders that look like such hosts.
- `folders`: a rehearsal in a small virtual machine, and what pods have reached.

`0.3.0/first-verdict` is from the disk of a virtual machine that was stopped after its first sound
verdict, while the pin worker ran. 0.1.0 has no parts, only the records of one moment.

The parts of 0.4.0 were written by its code on folders, with given samples and a simulated clock:
`probation`, `crashed` and `failed-on-probation` by its daemon, the others by its verification,
state machine and workers on a board. The folder's own path was taken out of them.

Of 0.5.0, `hung`, `in-doubt` and `observed` are from its daemon and workers on the tour's node.
`armed` and `rolled-back` are from its package on the real cluster.

Of 0.6.0, `rolled-back` (bad firmware) and `armed` (the next kernel, without that firmware) are
from the tour's node, with a given failure of another node. `accepted` is from its `accept`.

Of 0.7.0, `rolled-back` and `armed` are from the same story, and `probation` is from a good kernel
on the tour's node. `board` is from its fleet worker, with the fake API server.

Of 0.8.0, `rolled-back`, `armed` and `probation` are from the same stories, and `broken` is from a
later boot without the network card. `board`, `broken-member` (without a mount) and `drain` are
from its workers, with the fake API server. `applications` is from its soak, with given pods.

The parts of 0.9.0 to 0.11.0 are from their daemons, workers and commands on the node of
`tests/bus/cluster_member.py`, without the folder's own path. Most follow a story of
`tests/bus/states_before_upgrade.py`. In `0.10.0/reserved` the node has a replica of Longhorn. In
`0.11.0/upgraded-k3s` its Node has reported a new version of the kubelet. `0.11.0/quoted-pod`
follows the story of `tests/bus/test_last_words.py`.
"""

from pathlib import Path
from typing import Final

import pytest

FOLDER: Final = Path(__file__).parent / "records"


def name_of(path: Path) -> str:
    """Return the path below `records`, as the id of a test."""
    return str(path.relative_to(FOLDER))


def each(argument: str, pattern: str) -> pytest.MarkDecorator:
    """Parametrize a test with what matches the pattern in the folder of any release."""
    found = sorted(FOLDER.glob(f"*/{pattern}"))
    assert found, f"no release has {pattern}"
    return pytest.mark.parametrize(argument, found, ids=name_of)
