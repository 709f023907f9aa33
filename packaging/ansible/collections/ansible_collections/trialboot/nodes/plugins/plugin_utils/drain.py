"""Drains a node with the operator's kubectl, unless that would lose a pod or its data."""

from argparse import ArgumentParser
from collections.abc import Iterable
from typing import Final

from .errors import DrainFailedError, StopError
from .kubectl import Kubectl, split_words
from .settings import Settings

_EMPTY_DIR: Final = "--delete-emptydir-data"
_FORCE: Final = "--force"
_SELECTOR: Final = "--pod-selector"
_TRUE: Final = frozenset({"true", "t", "1"})


def refuse_losses(kubectl: Kubectl, name: str, settings: Settings) -> None:
    """Raise `StopError` if a drain would lose what the operator's options do not give up."""
    parser = ArgumentParser(add_help=False, allow_abbrev=False)
    for option in (_EMPTY_DIR, _FORCE):
        parser.add_argument(option, nargs="?", const="true", default="")
    parser.add_argument(_SELECTOR, default="")
    given = parser.parse_known_args(split_words(settings.drain_options))[0]
    chosen = (f"--field-selector=spec.nodeName={name}", f"--selector={given.pod_selector}")
    pods = [pod for pod in kubectl.list_pods(*chosen) if pod.is_evicted]
    losses = {}
    if given.delete_emptydir_data.lower() not in _TRUE:
        names = _join(pod.name for pod in pods if pod.has_own_data)
        losses[_EMPTY_DIR] = names and f"the data in the emptyDir volumes of {names}"
    if given.force.lower() not in _TRUE:
        names = _join(pod.name for pod in pods if not pod.has_controller)
        losses[_FORCE] = names and f"{names}, which no controller would create again"
    if needed := [option for option, loss in losses.items() if loss]:
        options = " ".join((*settings.drain_options.split(), *needed))
        value = f"'{{drain_options: {options}}}'" if " " in options else f"drain_options={options}"
        raise StopError(
            f"A drain of {name} would delete {'; and '.join(losses[x] for x in needed)}. "
            f"If you can spare that, add --extra-vars {value}"
        )


def drain(kubectl: Kubectl, name: str, settings: Settings) -> None:
    """Cordon a Node, and evict its pods as far as their disruption budgets allow.

    kubectl deletes the emptyDir of all pods or of none, so the pods are read again first. No
    further one arrives after the cordon.
    """
    kubectl.cordon(name)
    refuse_losses(kubectl, name, settings)
    own = ("--ignore-daemonsets", _EMPTY_DIR, f"--timeout={settings.drain_timeout}")
    done = kubectl.run("drain", name, *own, *split_words(settings.drain_options))
    if done.returncode:
        # kubectl repeats a blocked eviction's message every five seconds.
        lines = dict.fromkeys(done.stderr.splitlines())
        raise DrainFailedError("\n".join(("Its drain has failed:", *lines)))


def _join(names: Iterable[str]) -> str:
    return ", ".join(sorted(names))
