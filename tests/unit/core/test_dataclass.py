"""A dataclass of ours does what that of the standard library does."""

import copy
import dataclasses
import inspect
import typing

import pytest

from trialboot.core.dataclass import dataclass


def _classes(decorator):
    """Make two classes, of which the second one extends the first, with either decorator."""

    @decorator(frozen=True, slots=True, order=True)
    class Place:
        folder: str
        name: "str" = "a"

    @decorator(frozen=True, slots=True, kw_only=True)
    class Sized(Place):
        size: int = 0
        parts: list[str] = dataclasses.field(default_factory=list)

        def __post_init__(self):
            if self.size < 0:
                raise ValueError(self.size)

    return Place, Sized


OURS, STANDARD = _classes(dataclass), _classes(dataclasses.dataclass)


@pytest.mark.parametrize(("place", "sized"), [OURS, STANDARD])
def test_init_comparison_hash_and_repr_match_standard_dataclass(place, sized):
    assert place("/b") == place("/b", "a") != place("/a")
    assert hash(place("/b")) == hash(place("/b", "a"))
    assert place("/b") != sized("/b")
    assert sorted([place("/b"), place("/a")]) == [place("/a"), place("/b")]
    assert place("/a") <= place("/a")
    assert place("/b") > place("/a") >= place("/a")
    assert repr(place("/b")).endswith("Place(folder='/b', name='a')")
    assert dataclasses.replace(sized("/b", size=2), name="c") == sized("/b", "c", size=2)
    assert copy.deepcopy(sized("/b", size=2)) == sized("/b", size=2)
    assert dataclasses.asdict(sized("/b")) == {"folder": "/b", "name": "a", "size": 0, "parts": []}


@pytest.mark.parametrize(("place", "sized"), [OURS, STANDARD])
def test_invalid_arguments_and_mutation_of_frozen_instance_raise(place, sized):
    with pytest.raises(TypeError):
        place()
    with pytest.raises(TypeError):
        sized("/b", "a", 3)
    with pytest.raises(ValueError, match="-1"):
        sized("/b", size=-1)
    with pytest.raises(dataclasses.FrozenInstanceError):
        place("/b").folder = "/c"
    with pytest.raises(dataclasses.FrozenInstanceError):
        del place("/b").folder


def test_signature_and_type_hints_are_available_before_first_instance():
    for ours, standard in zip(_classes(dataclass), _classes(dataclasses.dataclass), strict=True):
        parameters = inspect.signature(ours).parameters
        assert list(parameters) == list(inspect.signature(standard).parameters)
        assert typing.get_type_hints(ours.__init__) == typing.get_type_hints(standard.__init__)


def test_unfrozen_dataclass_is_mutable():
    @dataclass(slots=True)
    class Draft:
        text: str = ""

    draft = Draft()
    draft.text = "a"
    assert draft == Draft("a")
