"""Takes what pods have printed out of a bundle, and leaves what a replay judges by."""

from dataclasses import fields, is_dataclass, replace
from typing import Any, Final, TypeVar

from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.checks.last_words import find_last_words
from trialboot.core.sample.cluster_view import PodContainer
from trialboot.core.sample.kernel_refusals import RepeatedKernelRefusal, keep_only_known_words
from trialboot.core.sample.network_facts import CniAgent
from trialboot.core.text.pod_quotes import drop_quotes

_T = TypeVar("_T")
_LEFT_OUT: Final = "(left out)"
"""Not empty, because it matters whether an agent has said why it exits."""


def without_pod_output(value: _T) -> _T:
    """Return dataclasses and tuples of any depth without the words of pods and of their agents."""
    done: dict[int, Any] = {}  # samples share most of their parts

    def visit(found: Any) -> Any:
        if id(found) not in done:
            done[id(found)] = _without_own_output(copy(found))
        return done[id(found)]

    def copy(found: Any) -> Any:
        if isinstance(found, PodContainer):
            return found
        if is_dataclass(found) and not isinstance(found, type):
            return replace(found, **{x.name: visit(getattr(found, x.name)) for x in fields(found)})
        return tuple(map(visit, found)) if type(found) is tuple else found

    cleaned: _T = visit(value)
    return cleaned


def _without_own_output(found: Any) -> Any:
    if isinstance(found, PodContainer) and (words := find_last_words(found)):
        return replace(found, message=found.message.replace(words, _LEFT_OUT))
    if isinstance(found, CniAgent):
        refusals = tuple(map(keep_only_known_words, found.refusals))
        return replace(found, refusals=refusals, error=found.error and _LEFT_OUT)
    if isinstance(found, RepeatedKernelRefusal):
        kind, quote = map(keep_only_known_words, (found.kind, found.quote))
        return replace(found, kind=kind, quote=quote)
    if isinstance(found, BaselineCni) and found.refusals:
        kinds = tuple((agent, keep_only_known_words(kind)) for agent, kind in found.refusals)
        return replace(found, refusals=kinds)
    return drop_quotes(found) if type(found) is str else found
