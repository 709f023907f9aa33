"""What a kernel's configuration says of the options that a CNI needs."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.update.kernel_config import (
    CNI_OPTIONS,
    firmware_suffixes,
    parse_relevant_kernel_options,
)

TEXT = """\
#
# Automatically generated file; DO NOT EDIT.
#
CONFIG_BPF=y
CONFIG_VXLAN=m
CONFIG_EXT4_FS=m
# CONFIG_NETKIT is not set
# CONFIG_REISERFS_FS is not set
CONFIG_MODULE_SIG="text with = in it"
"""


def test_only_cni_relevant_options_are_returned() -> None:
    assert parse_relevant_kernel_options(TEXT) == {
        "BPF": "y",
        "VXLAN": "m",
        "NETKIT": "n",
        "MODULE_SIG": '"text with = in it"',
    }


@pytest.mark.parametrize(
    "text",
    [
        "",
        "CONFIG_BPF",
        "xCONFIG_BPF=y",
        "# CONFIG_BPF",
        "CONFIG_BPF_=y",
        " CONFIG_BPF=y",
        "# CONFIG_BPF is not set yet",
    ],
)
def test_malformed_lines_yield_no_options(text: str) -> None:
    assert parse_relevant_kernel_options(text) == {}


def test_last_line_for_option_wins_and_crlf_is_accepted() -> None:
    assert parse_relevant_kernel_options("CONFIG_BPF=y\r\n# CONFIG_BPF is not set\r\n") == {
        "BPF": "n"
    }


def test_cni_option_list_has_no_duplicates_or_config_prefix() -> None:
    assert len(set(CNI_OPTIONS)) == len(CNI_OPTIONS) == 43
    assert not any(name.startswith("CONFIG_") for name in CNI_OPTIONS)


@given(st.dictionaries(st.sampled_from(CNI_OPTIONS), st.sampled_from(["y", "m", "n"])))
def test_arbitrary_options_are_parsed_back_from_config_text(options: dict[str, str]) -> None:
    lines = [
        f"# CONFIG_{name} is not set" if value == "n" else f"CONFIG_{name}={value}"
        for name, value in options.items()
    ]
    assert parse_relevant_kernel_options("\n".join(lines)) == options


@given(st.text(max_size=400))
def test_arbitrary_text_yields_only_cni_options(text: str) -> None:
    assert set(parse_relevant_kernel_options(text + "\nCONFIG_" + text)) <= set(CNI_OPTIONS)


@pytest.mark.parametrize(
    ("options", "endings"),
    [
        ({}, ("", ".zst", ".xz")),
        ({"FW_LOADER_COMPRESS": "n"}, ("",)),
        ({"FW_LOADER_COMPRESS": "y"}, ("", ".xz")),
        ({"FW_LOADER_COMPRESS": "y", "FW_LOADER_COMPRESS_ZSTD": "y"}, ("", ".zst", ".xz")),
        ({"FW_LOADER_COMPRESS": "y", "FW_LOADER_COMPRESS_ZSTD": "n"}, ("", ".xz")),
        ({"FW_LOADER_COMPRESS": "y", "FW_LOADER_COMPRESS_XZ": "n"}, ("", ".zst")),
    ],
)
def test_firmware_suffixes_depend_on_fw_loader_compress_options(
    options: dict[str, str], endings: tuple[str, ...]
) -> None:
    assert firmware_suffixes(options) == endings
