"""Which of the kernel's lines report failed firmware. The expected classes are model-labelled."""

import pytest

from trialboot.core.checks.firmware_errors_in_log import FirmwareFault, classify_firmware_fault

LINES = {
    FirmwareFault.GAVE_UP: (
        "[drm] *ERROR* GT0: Failed to initialize GPU, declaring it wedged!",
        "The DDP package file is invalid. Entering Safe Mode.",
        "Firmware recovery mode detected. Limiting functionality.",
        "RmInitAdapter failed! (0x61:0x56:1599)",
    ),
    FirmwareFault.FAILED: (
        "GT0: GuC firmware i915/guc_70.bin: fetch failed -ENOENT",
        'eth0: Firmware "e100/d102e_ucode.bin" has wrong size 500',
        "Unable to load firmware rtl_nic/rtl8168g-2.fw (-2)",
        "Direct firmware load for rtl_nic/rtl8168g-2.fw failed with error -22",
        "Failed to load MMP firmware qat_4xxx_mmp.bin",
    ),
    FirmwareFault.LOOKUP: (
        "Direct firmware load for intel/ice/ddp/ice-0011.pkg failed with error -2",
        "firmware: failed to load intel/ice/ddp/ice-0011.pkg (-2)",
    ),
    FirmwareFault.NONE: (
        "Failed to load DMC firmware i915/kbl_dmc_ver1_04.bin.",
        "Failed to init FW tracer -5",
        "failed to load firmware a.bin, falling back to b.bin",
        "[Firmware Bug]: TSC_DEADLINE disabled",
        "Failed to get firmware statistics",
    ),
}


@pytest.mark.parametrize(("fault", "line"), [(k, one) for k in LINES for one in LINES[k]])
def test_line_is_classified(fault: FirmwareFault, line: str) -> None:
    assert classify_firmware_fault(f"driver 0000:af:00.0: {line}") is fault
