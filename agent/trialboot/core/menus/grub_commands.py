"""Simulates the effect of GRUB's commands on variables and on what an entry loads."""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Final

from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub_conditions import evaluate_condition, is_word_known_before_boot
from trialboot.core.menus.grub_interpreter import Command, ParsedScript, ScriptRun
from trialboot.core.menus.grub_script import parse_script

_BLOCK: Final = "/grubenv"
"""The end of the path of GRUB's own environment block."""
_OURS: Final = "trialboot_"
_ROOT: Final = "root"
"""The variable that holds the device for paths without one."""
_SET: Final = ("--set", "-s")
_HINTS: Final = frozenset(
    f"--hint{platform}" for platform in ("", "-bios", "-efi", "-baremetal", "-ieee1275", "-arc")
)

KERNEL, ARGUMENTS, INITRDS, DEVICETREE, UNCERTAINTY, DISK, ROOT_ID, HINT = (
    f"trialboot__{name}"
    for name in (
        *("kernel", "arguments", "initrds", "devicetree"),
        *("doubt", "disk", "root_id", "hint"),
    )
)
"""Pseudo-variables for what an entry has loaded, so that branches merge it like any variable."""


def _run_set(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `set name=value`; GRUB ignores further words."""
    name, equals, value = "".join(arguments[:1]).partition("=")
    if equals:
        run.set_variable(name, value)
    return True


def _run_unset(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `unset name`; GRUB ignores further words."""
    for name in arguments[:1]:
        run.set_variable(name, "")
    return True


def _run_export(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `export name`: submenus see only exported variables."""
    run.state.exported |= set(arguments)
    return True


def _run_load_env(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `load_env`: load the named variables, or the whole environment block."""
    file, names = _parse_env_file_and_variable_names(arguments)
    if file.endswith(_BLOCK):
        wanted = names or tuple(run.state.block)
        for name in wanted:
            if name in run.state.block:
                run.set_variable(name, run.state.block[name])
        return True
    if not names and _evaluate_file_test(run, "-f", file) is not False:
        run.troubles.append(
            f"{run.file_and_line}: it loads all variables of another file: «{file}»"
        )
    for name in names:
        # Our own one-shots: the caller of `parse_menu` reads them from their carrier.
        if not name.startswith(_OURS):
            run.set_variable(name, f"${{{name}}}")
    return True


def _run_save_env(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `save_env`: write the named variables to the environment block."""
    file, names = _parse_env_file_and_variable_names(arguments)
    if file.endswith(_BLOCK):
        known = run.state.variables
        run.state.block |= {name: known[name] for name in names if name in known}
        for name in names:
            if name not in known:
                run.state.block.pop(name, None)
    return True


def _run_bracket_condition(run: ScriptRun, arguments: Sequence[str]) -> bool | None:
    """Run `[` and `test`."""
    words = arguments[:-1] if arguments[-1:] == ["]"] else arguments
    return evaluate_condition(words, partial(_evaluate_file_test, run))


def _evaluate_file_test(run: ScriptRun, option: str, path: str) -> bool | None:
    if path.endswith(_BLOCK):
        return option != "-d"
    if option == "-d":
        return None
    try:
        return run.source(path) is not None
    except LookupError:
        return None


def _run_source(run: ScriptRun, arguments: Sequence[str]) -> bool | None:
    """Run `source`: execute another file inline."""
    name = "".join(arguments[:1])
    try:
        script = run.source(name)
    except LookupError:
        run.troubles.append(f"{run.file_and_line}: it goes on in another file: «{name}»")
        return None
    if script is not None:
        _run_script(run, script)
    return True


def _run_configfile(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `configfile`: if the file may exist, record that its menu replaces this one."""
    name = "".join(arguments[:1])
    if _evaluate_file_test(run, "-f", name) is not False:
        run.troubles.append(f"{run.file_and_line}: another file has the menu: «{name}»")
    return True


def _run_eval(run: ScriptRun, arguments: Sequence[str]) -> bool | None:
    """Run `eval`: execute the arguments as a script."""
    try:
        _run_script(run, ParsedScript(run.script, parse_script(" ".join(arguments))))
    except LoaderError as error:
        run.troubles.append(f"{run.file_and_line}: in a text, {error}")
    return run.state.status


def _run_script(run: ScriptRun, script: ParsedScript) -> None:
    here, run.script = (run.script, run.line), script.name
    run.run_nested_block(script.block)
    run.script, run.line = here


def _run_return(run: ScriptRun, arguments: Sequence[str]) -> bool | None:
    """Run `return`, if it is in a function."""
    if not run.functions:
        if run.state.words is not None:
            # GRUB skips only some of the commands that follow.
            run.troubles.append(
                f"{run.file_and_line}: what «return» does in an entry is not followed"
            )
        return False
    _record_problem_if_branch_unknown(run, "whether a function ends here")
    run.returns = True
    return arguments[0] == "0" if arguments else run.state.status


def _run_shift(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `shift`: drop the first arguments of a function or an entry."""
    words, count = run.state.words or (), "".join(arguments[:1]) or "1"
    if run.state.words is None:
        return True
    shifted = {str(number): words[number:] for number in range(len(words) + 1)}.get(count)
    return shifted is not None and _run_setparams(run, shifted)


def _run_setparams(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `setparams`: replace the arguments of a function or an entry."""
    if run.state.words is None:
        return False
    _record_problem_if_branch_unknown(run, "which arguments a function has")
    run.state.words = tuple(arguments)
    return True


def _record_problem_if_branch_unknown(run: ScriptRun, what: str) -> None:
    """Record a problem if it is only known at boot time whether the current command runs."""
    if run.undecided != run.called:
        run.troubles.append(f"{run.file_and_line}: {what} is decided by the boot")


def _record_unsupported_command(name: str, run: ScriptRun, _: Sequence[str]) -> None:
    """Record a problem: this command changes the order or the arguments of other commands."""
    run.troubles.append(f"{run.file_and_line}: what «{name}» does is not followed")


def _run_linux(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `linux`: the last kernel that is loaded is booted, with the initrds after it."""
    if arguments:
        kernel, *words = arguments
        run.state.variables |= {KERNEL: kernel, ARGUMENTS: "\0".join(words), INITRDS: ""}
        root = run.state.variables[_ROOT]
        found = run.state.variables.get(ROOT_ID, "")
        run.state.variables[DISK] = (
            f"({root.strip('()')})" if is_word_known_before_boot(root) else found
        )
    return True


def _run_initrd(run: ScriptRun, arguments: Sequence[str]) -> bool:
    before, initrds = run.state.variables.get(INITRDS, ""), "\0".join(arguments)
    if before not in {"", initrds}:
        run.state.variables[UNCERTAINTY] = "it names more than one initrd"
    run.state.variables[INITRDS] = initrds
    return True


def _run_devicetree(run: ScriptRun, arguments: Sequence[str]) -> bool:
    """Run `devicetree`: the last one counts, for any kernel; without an argument it is reset."""
    run.state.variables[DEVICETREE] = "".join(arguments[:1])
    return True


def _run_search(run: ScriptRun, arguments: Sequence[str]) -> bool | None:
    """Run `search`, which finds the file system of the following files by id, label or file."""
    return _run_search_by_key(run, parse_search_arguments(arguments))


def parse_search_arguments(arguments: Sequence[str]) -> tuple[str, str]:
    """Return what `search` looks for, and the variable that it sets; empty if it only prints.

    The word after `--set` is the variable only if another word remains as the search key.
    """
    # The word after a hint is its value, unless the value is attached with `=`.
    arguments = [word for before, word in pairwise(("", *arguments)) if before not in _HINTS]
    names = [word for word in arguments if not word.startswith("-")]
    after = [word for before, word in pairwise(arguments) if before in _SET]
    variables = [word.partition("=")[2] for word in arguments if word.startswith("--set=")]
    if len(names) > 1 and after[:1] and after[0] in names:
        names.remove(after[0])
        variables = after
    elif any(word in _SET for word in arguments):
        variables = [_ROOT]
    return "".join(names[:1]), "".join(variables[:1])


def _run_search_by_key(run: ScriptRun, arguments: Sequence[str]) -> bool | None:
    """Run `search.fs_uuid` and similar; the arguments are a name, a variable and hints."""
    name, variable = (*arguments, "", "")[:2]
    before = run.state.variables[_ROOT]
    run.set_variable(variable, f"${{{variable}}}")
    if variable == _ROOT:
        run.state.variables[ROOT_ID] = name
        run.state.variables[HINT] = (
            f"{before}\0{name}" if is_word_known_before_boot(before) else ""
        )
        run.state.exported.add(ROOT_ID)  # as GRUB does with `root`
    return None


def _parse_env_file_and_variable_names(arguments: Sequence[str]) -> tuple[str, tuple[str, ...]]:
    """Return the file of `load_env` or `save_env`, by default GRUB's block, and the names."""
    file, names = _BLOCK, []
    words = iter(arguments)
    for word in words:
        if word in {"--file", "-f"}:
            file = next(words, "")
        elif word.startswith("--file="):
            file = word.partition("=")[2]
        elif not word.startswith("-"):
            names.append(word)
    return file, tuple(names)


COMMANDS: Final[Mapping[str, Command]] = {
    "set": _run_set,
    "unset": _run_unset,
    "export": _run_export,
    "load_env": _run_load_env,
    "save_env": _run_save_env,
    "[": _run_bracket_condition,
    "test": _run_bracket_condition,
    "true": lambda *_: True,
    "false": lambda *_: False,
    "echo": lambda *_: True,
    "insmod": lambda *_: True,
    "return": _run_return,
    "shift": _run_shift,
    "setparams": _run_setparams,
    "eval": _run_eval,
    "devicetree": _run_devicetree,
    "search": _run_search,
    **dict.fromkeys(("search.fs_uuid", "search.fs_label", "search.file"), _run_search_by_key),
    "configfile": _run_configfile,
    **{name: partial(_record_unsupported_command, name) for name in ("break", "continue")},
    **dict.fromkeys(("source", ".", "extract_entries_source"), _run_source),
    **dict.fromkeys(("linux", "linuxefi", "linux16"), _run_linux),
    **dict.fromkeys(("initrd", "initrdefi", "initrd16"), _run_initrd),
}
