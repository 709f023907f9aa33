"""config.txt as the firmware of a Raspberry Pi reads it."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.core.menus.raspberry_pi import PI4, UBUNTU
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.booted_entry import possible_booted_entries
from trialboot.core.menus.menu import Menu, MenuEntry
from trialboot.core.menus.raspberry_pi_config import PiBootFiles, parse_config_txt

PI5 = "Raspberry Pi 5 Model B Rev 1.0"
RASPBERRY_PI_OS = "# comment\ncamera_auto_detect=1\nauto_initramfs=1\narm_64bit=1\n[cm5]\na=b\n"


def test_kernel_and_initramfs_are_parsed_from_ubuntu_config():
    found = parse_config_txt(UBUNTU, PI4)
    assert found == PiBootFiles(kernels=("vmlinuz",), initramfs=("initrd.img",), has_own=True)


@pytest.mark.parametrize(
    ("model", "kernels", "initramfs"),
    [
        (PI4, ("kernel8.img",), ("initramfs8",)),
        (PI5, ("kernel_2712.img", "kernel8.img"), ("initramfs_2712", "initramfs8")),
    ],
)
def test_default_file_names_depend_on_pi_model(model, kernels, initramfs):
    found = parse_config_txt(RASPBERRY_PI_OS, model)
    assert found == PiBootFiles(kernels=kernels, initramfs=initramfs)
    assert parse_config_txt("", model) == PiBootFiles(kernels=kernels)


@pytest.mark.parametrize(
    ("text", "kernel"),
    [
        ("kernel=a\n[pi4]\nkernel=b\n", "b"),
        ("kernel=a\n[pi5]\nkernel=b\n", "a"),
        ("kernel=a\n[pi5]\n[pi4]\nkernel=b\n", "b"),
        ("kernel=a\n[pi5]\nkernel=b\n[all]\nkernel=c\n", "c"),
        ("kernel=a\n[none]\nkernel=b\n", "a"),
        ("kernel=a\n[none]\n[pi4]\nkernel=b\n", "a"),
        ("kernel=a\n[tryboot]\nkernel=b\n[all]\n", "a"),
        ("kernel=a\n[EDID=x]\nhdmi_mode=4\n", "a"),
        ("kernel=a\n[gpio4=1]\n[none]\nkernel=b\n", "a"),
    ],
)
def test_conditional_sections_apply_only_to_matching_model(text, kernel):
    found = parse_config_txt(text, PI4)
    assert (found.kernels, found.uncertainty) == ((kernel,), "")


@pytest.mark.parametrize(
    ("text", "model", "why"),
    [
        (
            "[gpio4=1]\nkernel=b\nkernel=c\n",
            PI4,
            "only the boot decides whether «kernel=b» counts",
        ),
        ("[pi4]\nkernel=b\n", "Another board", "only the boot decides whether «kernel=b» counts"),
        ("include more.txt\ninclude x\n", PI4, "what «include more.txt» adds is not read yet"),
    ],
)
def test_result_is_uncertain_with_include_or_unknown_section_filter(text, model, why):
    assert parse_config_txt(text, model).uncertainty == why


def test_longest_matching_model_name_selects_section():
    text = "[cm4]\nos_prefix=cm/\n[cm4s]\nos_prefix=cms/\n[pi400]\ncmdline=line.txt\n"
    assert parse_config_txt(text, "Raspberry Pi Compute Module 4S Rev 1.0").prefix == "cms/"
    assert parse_config_txt(text, "Raspberry Pi Compute Module 4 Rev 1.0").prefix == "cm/"
    assert parse_config_txt(text, "Raspberry Pi 400 Rev 1.0").command_line == "line.txt"


def test_booted_entry_is_matched_despite_arguments_added_by_firmware():
    entry = MenuEntry(id="config.txt", title="", place=(0,), arguments="root=a ro")
    menu = Menu(entries=(entry,), default_spec="config.txt", loader="config.txt", adds_words=True)
    assert possible_booted_entries(menu, "coherent_pool=1M root=a ro") == ("config.txt",)
    assert isinstance(possible_booted_entries(menu, "root=b ro"), Unknown)
    by_try = replace(menu, booted="tryboot.txt")
    assert possible_booted_entries(by_try, "root=a ro") == Unknown(
        "this boot was started by tryboot.txt"
    )


@given(st.text(max_size=300))
def test_arbitrary_text_yields_at_least_one_kernel_name(text):
    assert parse_config_txt(text, PI5).kernels
