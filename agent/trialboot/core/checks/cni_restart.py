"""Decides whether restarting the CNI's agent may end a fault. trialboot only advises that."""

from typing import Final

from trialboot.core.check_table import CheckName
from trialboot.core.verdict import CheckAnswer, Verdict, names_of_broken_items

_OF_THE_CNI: Final = (
    *("role: ", "pods: ", "pod routes: ", "pod rules: ", "remote routes: "),
    *("neighbours: ", "tunnels: ", "policy: "),
)
_OF_ANYBODY: Final = ("route: ", "rule: ")
"""These are taken for the CNI's if packets are lost too."""
_SYMPTOMS: Final = frozenset({CheckName.PROOF, CheckName.WORKLOADS, CheckName.NODE})


def lacks_only_work_of_cni(verdict: Verdict) -> bool:
    """Return whether the CNI's agent runs, and only what it sets up at its start is missing."""
    failed = {check.name for check in verdict.checks if check.answer is CheckAnswer.FAIL}
    lost = names_of_broken_items(x for x in verdict.checks if x.name not in _SYMPTOMS)
    kinds = (*_OF_THE_CNI, *_OF_ANYBODY) if CheckName.PROOF in failed else _OF_THE_CNI
    return any(one.startswith(kinds) for one in lost) and all(
        one.startswith((*_OF_THE_CNI, *_OF_ANYBODY)) and not one.startswith("route: default")
        for one in lost
    )
