"""A program that prints what dnf 4 would upgrade: a line «STEP NAME VERSION SOURCE_RPM» for each.

The step is «install» or «remove». With the argument «automatic», dnf-automatic's own code chooses.
The distribution's Python runs it, which has dnf but perhaps no trialboot.
"""

import sys
from collections.abc import Callable
from importlib import import_module
from typing import Any


def _configure_as_dnf_automatic(base: Any) -> Callable[[], object]:
    """Lay dnf-automatic's settings over dnf's, and return the function that marks its upgrade."""
    program = import_module("dnf.automatic.main")
    settings = program.AutomaticConfig()
    settings.update_baseconf(base.conf)
    return lambda: program.upgrade(base, settings.commands.upgrade_type)


def _resolve(base: Any, *, automatic: bool) -> None:
    """Run the steps of dnf-automatic up to the download. Only a transaction takes rpm's lock."""
    cli = import_module("dnf.cli").Cli(base)
    cli._read_conf_file()  # noqa: SLF001  as dnf-automatic does
    cli.demands.resolving = True  # or the plugin for version locks does nothing
    upgrade = _configure_as_dnf_automatic(base) if automatic else base.upgrade_all
    base.init_plugins(cli=cli)
    base.pre_configure_plugins()
    base.read_all_repos()
    base.configure_plugins()
    for repository in base.repos.iter_enabled():
        repository.skip_if_unavailable = False  # it may be back for the upgrade itself
        repository._repo.expire()  # noqa: SLF001  as --refresh does
    base.fill_sack()
    upgrade()
    base.resolve()


if __name__ == "__main__":
    try:
        with import_module("dnf").Base() as dnf:
            _resolve(dnf, automatic=sys.argv[1:] == ["automatic"])
            steps = {"install": dnf.transaction.install_set, "remove": dnf.transaction.remove_set}
            for step, packages in steps.items():
                for each in packages:
                    print(step, each.name, each.evr, each.sourcerpm)  # noqa: T201  for the reader
    except import_module("dnf.exceptions").Error as error:
        sys.exit(" ".join(str(error).splitlines()[:2]))  # the caller keeps only one line
