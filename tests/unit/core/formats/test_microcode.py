"""Which revisions a vendor's file has for one processor."""

import pytest

from tests.fakes.microcode import EPYC, OTHER_XEON, XEON, amd, cpuinfo, intel
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.microcode import NO_UPDATE, find_revisions, parse_processor

INTEL, AMD = parse_processor(cpuinfo()), parse_processor(cpuinfo("AuthenticAMD", 25, 1, 1))


def test_processor_has_the_signature_and_name_that_vendors_use():
    assert (INTEL.signature, INTEL.name, AMD.signature) == (XEON, "06-55-07", EPYC)
    assert isinstance(parse_processor("processor\t: 0\nCPU part\t: 0xd0c\n"), Unknown)


@pytest.mark.parametrize(
    ("processor", "content", "revisions"),
    [
        (INTEL, intel(OTHER_XEON, 1, size=0) + intel(XEON, 9) + intel(XEON, 3), (3, 9)),
        (INTEL, intel(OTHER_XEON, 5, 1, XEON), (5,)),
        (INTEL, intel(OTHER_XEON, 5), ()),
        (INTEL, NO_UPDATE, ()),
        (AMD, amd({0x830F10: 4, 1: 5}) + amd({0xA00F10: 6, EPYC: 7}), (7,)),
    ],
)
def test_only_revisions_for_this_processor_are_found(processor, content, revisions):
    assert find_revisions(content, processor) == revisions


@pytest.mark.parametrize("processor", [INTEL, AMD])
@pytest.mark.parametrize("content", [b"x", b"x" * 99, intel(XEON, 1)[:-1], amd({EPYC: 1})[:-1]])
def test_damaged_file_is_unknown(processor, content):
    assert isinstance(find_revisions(content, processor), Unknown)
