"""Rules of all tests."""

import gc
import os
import re
from dataclasses import fields
from functools import cache
from pathlib import Path

import pytest
from hypothesis import settings
from hypothesis import strategies as st

from tests.mutation.trusted import TESTS
from tests.system.kubeserver import kube_server
from trialboot.core.menus.menu import GRUBS, SYSTEMD_BOOT, Menu
from trialboot.core.record_codec import convert_dataclass
from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp
from trialboot.core.trial.state import Trial
from trialboot.core.trial.stored_trial import StoredTrial

# pytest explains a failed assert only in tests, and in the support modules that are named here.
pytest.register_assert_rewrite("tests.system.armed_grub", "tests.system.service_checks")

# Screens are compared as text, whatever the terminal of those who run the tests.
os.environ["NO_COLOR"] = "1"

# Speed is measured by `make bench`, not timed by tests: machines are shared.
settings.register_profile("trialboot", deadline=None)
settings.load_profile("trialboot")
st.register_type_strategy(Timestamp, st.datetimes().map(to_timestamp) | st.just(NEVER))
st.register_type_strategy(
    Trial, st.from_type(StoredTrial).map(lambda flat: convert_dataclass(flat, Trial))
)
st.register_type_strategy(float, st.floats(allow_nan=False))  # JSON has none
_UNIT = Path(__file__).parent / "unit"
_PURE = (_UNIT / "core", _UNIT / "package_rollout", *_UNIT.glob("features/*/rules"))
_TRUSTED = [Path(__file__).parents[1] / place for place in TESTS]
_ANY = {field.name: ... for field in fields(Menu)}
_LOADERS = st.sampled_from([*GRUBS, SYSTEMD_BOOT, "another one"])
st.register_type_strategy(Menu, st.builds(Menu, **{**_ANY, "loader": _LOADERS}))


def pytest_collection_finish():
    gc.freeze()  # each full collection would otherwise walk through all collected tests


def pytest_configure(config):
    gc.set_threshold(20_000)
    if hasattr(config, "workerinput"):  # pytest-xdist gives each of its processes a second thread
        config.addinivalue_line("filterwarnings", "ignore:This process .* is multi-threaded")
    if os.environ.get("TRIALBOOT_ONLY_LISTED_SKIPS"):
        config.pluginmanager.import_plugin("tests.skips")


@cache
def _coverage_marker(path):
    if any(path.is_relative_to(folder) for folder in _PURE):
        return "core"
    return "trusted" if any(path.is_relative_to(place) for place in _TRUSTED) else ""


def pytest_collection_modifyitems(config, items):
    """Mark the tests that measure coverage, and start machines only for those who name them.

    A `-m` replaces the default of pyproject.toml, which leaves the machines out.
    """
    for item in items:
        if marker := _coverage_marker(item.path):
            item.add_marker(marker)
    named = set(re.findall(r"\w+", config.getoption("markexpr")))
    unasked = {"vm", "system"} - named
    left_out = {item for item in items if any(item.get_closest_marker(name) for name in unasked)}
    if left_out:
        config.hook.pytest_deselected(items=list(left_out))
        items[:] = [item for item in items if item not in left_out]


@pytest.fixture(scope="session")
def kube(tmp_path_factory):
    """A real API server, for all tests that ask for it."""
    with kube_server(tmp_path_factory.mktemp("kube")) as running:
        yield running
