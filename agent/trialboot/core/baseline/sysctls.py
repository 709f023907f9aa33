"""Kernel settings of the network in stable terms: those of pods are grouped by class."""

from collections.abc import Iterable, Mapping
from typing import Final

from trialboot.core.baseline.network_items import BaselineSysctl
from trialboot.core.sample.cni_profiles import PodClass
from trialboot.core.sample.network_facts import Sysctl

_STRICT: Final = ("1",)
"""Strict rp_filter: a reply must arrive on the link by which the request left."""


def learn_baseline_sysctls(
    sysctls: tuple[Sysctl, ...], class_of: PodClass, young: frozenset[str]
) -> tuple[BaselineSysctl, ...]:
    """Return the settings, with those of pods under their class: `net.ipv4.conf.lxc*.rp_filter`.

    Links in `young` are left out: a new pod has the default of all links until its CNI sets it.
    """
    values: dict[str, set[str]] = {}
    for sysctl in sysctls:
        head, middle, tail = _split_sysctl_at_interface(sysctl.name)
        link = middle.replace("/", ".")
        if link not in young:
            values.setdefault(f"{head}{class_of(link) or middle}{tail}", set()).add(sysctl.value)
    return tuple(
        BaselineSysctl(name=name, values=tuple(sorted(seen)))
        for name, seen in sorted(values.items())
    )


def links_with_newly_strict_rp_filter(
    before: Iterable[BaselineSysctl], now: Iterable[BaselineSysctl], links: Iterable[str]
) -> tuple[str, ...]:
    """Return the `links` whose reverse path filter has become strict.

    The names are spelled as in sysctl names. The kernel uses the larger of a link's own value and
    the value for `all`.
    """
    was, is_ = ({s.name: s.values for s in part} for part in (before, now))

    def effective_rp_filter(values: Mapping[str, tuple[str, ...]], link: str) -> tuple[str, ...]:
        names = (f"net.ipv4.conf.{name}.rp_filter" for name in (link, "all"))
        return max(values.get(name, ()) for name in names)

    written = (link.replace(".", "/") for link in links)
    return tuple(
        x for x in written if effective_rp_filter(was, x) != _STRICT == effective_rp_filter(is_, x)
    )


def _split_sysctl_at_interface(name: str) -> tuple[str, str, str]:
    """Split `net.ipv4.conf.eth0.rp_filter` around its interface; sysctl(8) has `/` for a dot."""
    words = name.split(".")
    if len(words) != 5 or words[2] != "conf":  # noqa: PLR2004  net.FAMILY.conf.LINK.KEY
        return name, "", ""
    return ".".join(words[:3]) + ".", words[3], f".{words[4]}"


def rename_sysctl_interface(name: str, names: Mapping[str, str]) -> str:
    """Return a sysctl's name after its interface was renamed."""
    head, middle, tail = _split_sysctl_at_interface(name)
    link = middle.replace("/", ".")
    return f"{head}{names.get(link, link).replace('.', '/')}{tail}" if middle else name
