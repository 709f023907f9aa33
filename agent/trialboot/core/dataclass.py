"""Creates dataclasses whose methods are compiled when they are first needed.

The `dataclass` of the standard library compiles six methods for each class at import. That would
take a third of the run time of a short command, which instantiates only one class in four.
"""

import dataclasses
from collections.abc import Iterable
from dataclasses import MISSING
from typing import TYPE_CHECKING, Any, Final

_METHODS: Final = ("__init__", "__repr__", "__eq__")
_COMPARISONS: Final = ("__lt__", "__le__", "__gt__", "__ge__")

if TYPE_CHECKING:
    from dataclasses import dataclass as dataclass  # noqa: PLC0414  ours behaves the same
else:

    def dataclass(*, frozen=False, slots=False, kw_only=False, order=False):
        """Create a dataclass. Without `slots`, this is the standard library's decorator."""
        if not slots:
            return dataclasses.dataclass(frozen=frozen, kw_only=kw_only, order=order)

        def decorate(kind):
            kind.__doc__ = kind.__doc__ or kind.__name__  # avoids a slow generated docstring
            made = dataclasses.dataclass(
                kind, init=False, repr=False, eq=False, slots=True, kw_only=kw_only
            )
            for name in (*_METHODS, *(_COMPARISONS if order else ())):
                setattr(made, name, _LazyMethod(made, name))
            made.__hash__ = _LazyMethod(made, "__hash__") if frozen else None
            if frozen:
                made.__setattr__ = made.__delattr__ = _raise_frozen_instance_error
                made.__setstate__ = _restore_pickled_fields
            return made

        return decorate


class _LazyMethod:
    """A method of a dataclass: compiled and stored when it is first looked up."""

    __slots__ = ("_kind", "_name")  # a process has hundreds of them

    def __init__(self, kind: type, name: str) -> None:
        self._kind = kind
        self._name = name

    def __get__(self, value: object, owner: type | None = None) -> Any:
        make = _generate_init_method if self._name == "__init__" else _generate_method_with_stdlib
        method = make(self._kind, self._name)
        setattr(self._kind, self._name, method)
        return method.__get__(value, owner)


def _generate_init_method(kind: Any, name: str) -> Any:
    """Compile `__init__`, which sets the fields although the class is frozen.

    For a frozen class the standard library would compile two more methods, which
    `_raise_frozen_instance_error` replaces.
    Each field is a parameter: none of ours has `init=False`.
    """
    fields = dataclasses.fields(kind)
    names: dict[str, Any] = {"set_field": object.__setattr__, "MISSING": MISSING}
    lines = []
    for field in fields:
        value = field.name
        if field.default_factory is not MISSING:
            names[f"make_{value}"] = field.default_factory
            value = f"make_{value}() if {value} is MISSING else {value}"
        lines.append(f"set_field(self, {field.name!r}, {value})")
    if hasattr(kind, "__post_init__"):
        lines.append("self.__post_init__()")
    by_place = [field for field in fields if not field.kw_only]
    by_name = [field for field in fields if field.kw_only]
    parameters = ["self", *(field.name for field in by_place)]
    if by_name:
        parameters += ["*", *(field.name for field in by_name)]
    text = f"def {name}({', '.join(parameters)}): {'; '.join(lines) or 'pass'}"
    exec(text, names)  # noqa: S102  only names of our own fields are in it
    method: Any = names[name]
    method.__defaults__ = tuple(_parameter_defaults(by_place).values())
    method.__kwdefaults__ = _parameter_defaults(by_name)
    method.__annotations__ = {**{field.name: field.type for field in fields}, "return": None}
    method.__qualname__ = f"{kind.__qualname__}.{name}"
    return method


def _parameter_defaults(fields: Iterable[dataclasses.Field[Any]]) -> dict[str, Any]:
    """Return the defaults of parameters; `MISSING` for a field with a default factory."""
    return {
        field.name: field.default
        for field in fields
        if field.default is not MISSING or field.default_factory is not MISSING
    }


def _generate_method_with_stdlib(kind: Any, name: str) -> Any:
    """Compile a method with the standard library."""
    made = dataclasses.make_dataclass(
        kind.__name__,
        [(field.name, field.type, field) for field in dataclasses.fields(kind)],
        namespace={"__doc__": kind.__doc__},  # avoids a slow generated docstring
        init=False,
        repr=name == "__repr__",
        eq=name in {"__eq__", *_COMPARISONS},
        order=name in _COMPARISONS,
        unsafe_hash=name == "__hash__",
    )
    return vars(made)[name]


def _raise_frozen_instance_error(_value: object, name: str, *_new: object) -> None:
    raise dataclasses.FrozenInstanceError(f"cannot change field {name!r}")


def _restore_pickled_fields(value: object, state: tuple[None, dict[str, Any]]) -> None:
    """Set the fields of a copy: copy and pickle create it without `__init__`."""
    for name, content in state[1].items():
        object.__setattr__(value, name, content)
