"""Generates mutants: each function changed in one place.

A mutant is a function whose code object is exchanged while it is tried, so that every module that
has imported it is wrong in the same way at once; a constant is exchanged by name.

`mutants_of` changes everything, texts included, and suits pure rules. `guard_mutants_of` changes
only conditions, calls and exits, and suits code with side effects, whose tests are slower.
"""

import ast
import copy
import inspect
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property, partial
from types import CodeType, FunctionType, ModuleType
from typing import Any

_OPPOSITES: dict[type[ast.cmpop], tuple[type[ast.cmpop], ...]] = {
    ast.Lt: (ast.LtE, ast.GtE),
    ast.LtE: (ast.Lt, ast.Gt),
    ast.Gt: (ast.GtE, ast.LtE),
    ast.GtE: (ast.Gt, ast.Lt),
    ast.Eq: (ast.NotEq,),
    ast.NotEq: (ast.Eq,),
    ast.Is: (ast.IsNot,),
    ast.IsNot: (ast.Is,),
    ast.In: (ast.NotIn,),
    ast.NotIn: (ast.In,),
}
_TWINS = {"any": "all", "all": "any", "min": "max", "max": "min"}
_CONDITIONS = {"test", "ifs", "guard"}
"""The fields of syntax nodes in which only the truth of a value matters."""

Slot = tuple[ast.AST, str, int | None]
"""A place in a syntax tree: the parent, its field, and the index if the field is a list."""


@dataclass(frozen=True)
class Mutant:
    """One wrong rule, and how to put it in force."""

    name: str
    place: str
    """The function or constant; the same row often notices all mutants of one place."""
    enter: Callable[[], Callable[[], None]]
    """Puts the mutant in place, and returns a function that restores the original."""

    @contextmanager
    def alive(self) -> Iterator[None]:
        leave = self.enter()
        try:
            yield
        finally:
            leave()


def mutants_of(module: ModuleType) -> Iterator[Mutant]:
    """Yield every mutant of one module, in the order of its text."""
    short = module.__name__.rpartition(".")[2]
    of_functions = (made for found in _functions(module, short) for made in _of_function(*found))
    return _numbered((*of_functions, *_constants(module, short)))


def guard_mutants_of(module: ModuleType, reached: Callable[[str], None]) -> "Guards":
    """Return the mutants of a module's guards, and probes that pass their names to `reached`."""
    guards = Guards([], [])
    for function, node, place in _functions(module, module.__name__.removeprefix("trialboot.")):
        changes = list(_guard_changes(node))
        mutants = list(
            _numbered(
                Mutant(
                    f"{place}: {change.words}",
                    place,
                    partial(_changed, function, node, [(change.slot, change.new)]),
                )
                for change in changes
            )
        )
        named = dict(zip((mutant.name for mutant in mutants), changes, strict=True))
        guards.mutants.extend(mutants)
        guards.probes.append(partial(_install_probes, function, node, named, reached))
    return guards


@dataclass(frozen=True)
class Guards:
    mutants: list[Mutant]
    probes: list[Callable[[], None]]
    """Each makes a function report every mutant that would have behaved differently just then."""


def _numbered(mutants: Iterable[Mutant]) -> Iterator[Mutant]:
    seen: Counter[str] = Counter()
    for made in mutants:
        seen[made.name] += 1
        again = f" (the {seen[made.name]}th)" if seen[made.name] > 1 else ""
        yield replace(made, name=made.name + again)


# --- functions --------------------------------------------------------------------------------


def _functions(module: ModuleType, short: str) -> Iterator[tuple[Any, ast.FunctionDef, str]]:
    """Yield each function and method of a module, with its syntax tree and its name."""
    tree = ast.parse(inspect.getsource(module))
    for node in tree.body:
        if isinstance(node, ast.FunctionDef):
            yield vars(module)[node.name], node, f"{short}.{node.name}"
        elif isinstance(node, ast.ClassDef):
            owner = vars(module)[node.name]
            for method in (x for x in node.body if isinstance(x, ast.FunctionDef)):
                found = vars(owner)[method.name]
                found = found.func if isinstance(found, cached_property) else found
                function = found.fget if isinstance(found, property) else found
                yield function, method, f"{short}.{node.name}.{method.name}"


def _of_function(function: Any, node: ast.FunctionDef, place: str) -> Iterator[Mutant]:
    for parent, field, number, old in list(_slots(node)):
        for new in _alternatives(parent, field, old):
            enter = partial(_changed, function, node, [((parent, field, number), new)])
            yield Mutant(f"{place}: {_words(old)} -> {_words(new)}", place, enter)


def _changed(
    function: Any, node: ast.FunctionDef, changes: list[tuple[Slot, ast.AST]]
) -> Callable[[], None]:
    """Put changed code into a function, and return a function that restores the original."""
    forget = getattr(function, "cache_clear", lambda: None)
    function = inspect.unwrap(function)
    assert isinstance(function, FunctionType), node.name
    originals = [(slot, _get(*slot)) for slot, _ in changes]
    for slot, new in changes:
        _put(*slot, new)
    right, wrong = function.__code__, _compiled(node, function)
    for slot, old in originals:
        _put(*slot, old)

    def put(code: CodeType) -> None:
        function.__code__ = code
        forget()

    put(wrong)
    return lambda: put(right)


def _compiled(node: ast.FunctionDef, function: FunctionType) -> CodeType:
    """Compile a function inside a class, so that a method keeps the cell that `super` needs."""
    bare = copy.copy(node)
    bare.decorator_list = []
    bare.body = ast.parse("\n".join(function.__code__.co_freevars)).body + node.body
    module = ast.parse("class Owner: pass")
    module.body[0].body = [bare]
    code = compile(ast.fix_missing_locations(module), "<mutant>", "exec", dont_inherit=True)
    for name in ("Owner", node.name):
        (code,) = (c for c in code.co_consts if isinstance(c, CodeType) and c.co_name == name)
    return code


def _slots(node: ast.FunctionDef) -> Iterator[tuple[ast.AST, str, int | None, ast.AST]]:
    """Yield every place in a function's body that can be changed; no annotation is evaluated."""
    notes = [x.annotation for x in ast.walk(node) if isinstance(x, ast.AnnAssign)]
    unused = {part for note in notes for part in ast.walk(note)}
    for statement in node.body:
        for parent in (node, *(part for part in ast.walk(statement) if part not in unused)):
            for field, value in ast.iter_fields(parent):
                if parent is node and field != "body":
                    continue
                if field in {"annotation", "returns", "args"} and isinstance(value, ast.AST):
                    continue
                if isinstance(value, ast.AST):
                    yield parent, field, None, value
                elif isinstance(value, list):
                    parts = [(n, x) for n, x in enumerate(value) if isinstance(x, ast.AST)]
                    wanted = (
                        parts if parent is not node else [p for p in parts if p[1] is statement]
                    )
                    yield from ((parent, field, n, x) for n, x in wanted)


def _get(parent: ast.AST, field: str, number: int | None) -> ast.AST:
    return getattr(parent, field) if number is None else getattr(parent, field)[number]


def _put(parent: ast.AST, field: str, number: int | None, part: ast.AST) -> None:
    if number is None:
        setattr(parent, field, part)
    else:
        getattr(parent, field)[number] = part


def _words(node: ast.AST) -> str:
    return "; ".join(line.strip() for line in ast.unparse(node).splitlines())


def _alternatives(parent: ast.AST, field: str, old: ast.AST) -> Iterator[ast.AST]:
    if isinstance(parent, ast.comprehension) and field == "ifs":
        yield ast.Constant(value=True)
    if isinstance(parent, ast.If) and field == "test":
        yield ast.Constant(value=True)
        yield ast.Constant(value=False)
    match old:
        case ast.stmt():
            yield from _other_statements(old)
        case ast.Constant():
            yield from _other_constants(parent, old)
        case ast.expr():
            yield from _other_expressions(old)
        case _:
            pass


def _other_statements(old: ast.stmt) -> Iterator[ast.AST]:
    match old:
        case ast.AugAssign() | ast.Continue() | ast.Break():
            yield ast.Pass()
        case ast.Expr(value=value) if not isinstance(value, ast.Constant):
            yield ast.Pass()
        case ast.Return(value=value) if value is not None:
            wrong: list[ast.expr] = [ast.Constant(value=True), ast.Tuple(elts=[], ctx=ast.Load())]
            yield from (ast.Return(value=w) for w in wrong if not _is_bare(value))


def _is_bare(value: ast.expr) -> bool:
    """Return whether it is a constant or an empty list: those are changed elsewhere."""
    empty = isinstance(value, ast.List | ast.Tuple) and not value.elts
    return empty or isinstance(value, ast.Constant)


def _other_constants(parent: ast.AST, old: ast.Constant) -> Iterator[ast.AST]:
    if isinstance(parent, ast.Expr):
        return  # a docstring
    match old.value:
        case bool():
            yield ast.Constant(value=not old.value)
        case int() | float():
            yield ast.Constant(value=old.value + 1)
            yield ast.Constant(value=old.value - 1)
        case "":
            yield ast.Constant(value="mutant")
        case str():
            yield ast.Constant(value="")
        case _:
            pass


def _other_expressions(old: ast.expr) -> Iterator[ast.AST]:
    yield from _other_conditions(old)
    match old:
        case ast.IfExp(body=body, orelse=orelse):
            yield body
            yield orelse
        case ast.BinOp(left=left, op=op, right=right) if not isinstance(op, ast.Mod):
            yield left
            yield right
        case ast.Call(func=ast.Name(id=name), args=args, keywords=keywords) if name in _TWINS:
            twin = ast.Name(id=_TWINS[name], ctx=ast.Load())
            yield ast.Call(func=twin, args=args, keywords=keywords)
        case ast.List(elts=elts, ctx=ast.Load()) | ast.Tuple(elts=elts, ctx=ast.Load()):
            for number, element in enumerate(elts):
                if isinstance(element, ast.Starred):
                    rest = [e for n, e in enumerate(elts) if n != number]
                    yield type(old)(elts=rest, ctx=ast.Load())
        case _:
            pass


def _other_conditions(old: ast.expr) -> Iterator[ast.AST]:
    match old:
        case ast.Compare(left=left, ops=[op], comparators=comparators):
            for other in _OPPOSITES[type(op)]:
                yield ast.Compare(left=left, ops=[other()], comparators=comparators)
        case ast.BoolOp(op=op, values=values):
            yield ast.BoolOp(op=ast.Or() if isinstance(op, ast.And) else ast.And(), values=values)
            for number in range(len(values)):
                rest = [v for n, v in enumerate(values) if n != number]
                yield rest[0] if len(rest) == 1 else ast.BoolOp(op=op, values=rest)
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            yield operand
        case _:
            pass


# --- guards -----------------------------------------------------------------------------------


@dataclass(frozen=True)
class _Change:
    words: str
    slot: Slot
    new: ast.AST
    watched: Slot
    differs_if: bool | None
    """The truth of `watched` at which the change matters; None if it does whenever that runs."""


def _guard_changes(node: ast.FunctionDef) -> Iterator[_Change]:
    messages = {part for one in ast.walk(node) if _is_message(one) for part in ast.walk(one)}
    tested: set[ast.AST] = set()
    for parent, field, number, old in _slots(node):
        slot = (parent, field, number)
        is_operand = isinstance(parent, ast.BoolOp | ast.UnaryOp)
        if field in _CONDITIONS or (is_operand and parent in tested):
            tested.add(old)
        if old in messages or isinstance(old, ast.Constant) or isinstance(parent, ast.Assert):
            continue
        if isinstance(old, ast.BoolOp):
            yield from _without_operands(slot, old, is_tested=old in tested)
        if field in _CONDITIONS or (_is_predicate(old) and not is_operand):
            for value in _constants_for(parent, old):
                new = ast.Constant(value=value)
                yield _Change(f"{_words(old)} -> {value}", slot, new, slot, not value)
        elif _is_deletable(node, parent, old):
            yield _Change(f"{_words(old)[:80]} -> pass", slot, ast.Pass(), slot, None)


def _is_message(node: ast.AST) -> bool:
    match node:
        case ast.JoinedStr() | ast.Expr(ast.Call(ast.Attribute(ast.Name("log" | "_log")))):
            return True
        case _:
            return False


def _is_predicate(node: ast.AST) -> bool:
    return isinstance(node, ast.Compare) or isinstance(getattr(node, "op", None), ast.Not)


def _constants_for(parent: ast.AST, old: ast.AST) -> list[bool]:
    """Return the constants to try. A test that kills both would also notice a negation."""
    if isinstance(parent, ast.While):
        return [False]
    if isinstance(old, ast.BoolOp):  # dropping the operands covers the other constant
        return [isinstance(old.op, ast.Or)]
    return [True, False]


def _without_operands(slot: Slot, old: ast.BoolOp, *, is_tested: bool) -> Iterator[_Change]:
    for number, operand in enumerate(old.values):
        rest = [value for value in old.values if value is not operand]
        new = rest[0] if len(rest) == 1 else ast.BoolOp(op=old.op, values=rest)
        is_result = operand is old.values[-1] and not is_tested
        decides = None if is_result else isinstance(old.op, ast.Or)
        yield _Change(f"without {_words(operand)}", slot, new, (old, "values", number), decides)


def _is_deletable(function: ast.FunctionDef, parent: ast.AST, old: ast.AST) -> bool:
    if isinstance(parent, ast.If) and parent.body == [old] and not parent.orelse:
        return False  # the same as a false condition
    if isinstance(old, ast.Return):
        return old is not function.body[-1]
    is_call = isinstance(old, ast.Expr) and isinstance(old.value, ast.Call)
    return is_call or isinstance(old, ast.Raise | ast.Continue | ast.Break)


def _install_probes(
    function: Any,
    node: ast.FunctionDef,
    changes: dict[str, _Change],
    reached: Callable[[str], None],
) -> None:
    def probe(name: str, differs_if: bool | None, value: object = None) -> object:
        if differs_if is None or bool(value) is differs_if:
            reached(name)
        return value

    probed: dict[Slot, ast.AST] = {}
    for name, change in changes.items():
        old = probed.get(change.watched) or _get(*change.watched)
        call = ast.parse(f"_probe({name!r}, {change.differs_if})", mode="eval").body
        if isinstance(old, ast.stmt):
            probed[change.watched] = ast.If(test=call, body=[ast.Pass()], orelse=[old])
        else:
            call.args.append(old)
            probed[change.watched] = call
    if probed:
        inspect.unwrap(function).__globals__["_probe"] = probe
        _changed(function, node, list(probed.items()))


# --- constants --------------------------------------------------------------------------------


def _constants(module: ModuleType, short: str) -> Iterator[Mutant]:
    for node in ast.parse(inspect.getsource(module)).body:
        if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name):
            name = node.target.id
            value = vars(module)[name]
            for words, wrong in _other_values(value):
                yield Mutant(
                    f"{short}.{name}: {words}",
                    f"{short}.{name}",
                    lambda name=name, value=value, wrong=wrong: _named(name, value, wrong),  # type: ignore[misc]
                )


def _other_values(value: object) -> Iterator[tuple[str, object]]:
    match value:
        case int() | float():
            yield f"{value} -> {value + 1}", value + 1
            yield f"{value} -> {value - 1}", value - 1
        case str():
            yield f"{value!r} -> ''", ""
        case tuple() | frozenset():
            for gone in sorted(value):
                yield f"without {gone!r}", type(value)(v for v in value if v != gone)
        case dict():
            for gone in value:
                words = gone.__name__ if isinstance(gone, type) else repr(gone)
                yield f"without {words}", {k: v for k, v in value.items() if k != gone}
        case _:
            pass


def _named(name: str, value: object, wrong: object) -> Callable[[], None]:
    """Replace a constant wherever it was imported."""
    homes = [
        module
        for full, module in sys.modules.items()
        if full.startswith("trialboot.") and vars(module).get(name) is value
    ]
    for home in homes:
        setattr(home, name, wrong)

    def back() -> None:
        for home in homes:
            setattr(home, name, value)

    return back
