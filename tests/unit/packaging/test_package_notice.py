"""The notice at the end of a run: said once, waited for a moment, and in nobody's way."""

import os
import signal
import subprocess
import time
from pathlib import Path

import pytest

from tests.unit.packaging.scripts import DASH, run, with_places, write_program

WITHOUT_ANSWER = (
    "trialboot: this run touched what boots; 'trialboot next' tells what the next boot will "
    "change.\n"
)
SAID = "The next boot switches the kernel 6.1.0-56 → 6.12.117.\n"


class Place:
    """A copy of the script below a test's own folder, whose `sleep` moves the clock."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.mark = folder / "plan-touches-boot"
        self.notice = folder / "notice"
        self.warnings = folder / "warnings"
        self.spool = folder / "spool"
        self.spool.mkdir()
        self.clock = folder / "uptime"
        self.clock.write_text("1009.95 7\n")
        self.slept = folder / "slept"
        self.bin = folder / "bin"
        self.bin.mkdir()
        self.script = folder / "package-notice"
        text = with_places(
            "packaging/node/dpkg/package-notice",
            plan_touches_boot=self.mark,
            notice=self.notice,
            warnings=self.warnings,
            spool=self.spool,
            clock=self.clock,
            PATH=f"{self.bin}:/usr/bin:/bin",
        )
        self.script.write_text(text, encoding="utf-8")

    def on_sleep(self, *clocks: str, then: str = ":") -> None:
        """Have each `sleep` set the clock; at the last one something else happens too."""
        times = " ".join(clocks)
        write_program(
            self.bin / "sleep",
            f'echo "$1" >>{self.slept}; set -- {times}; shift $(($(wc -l <{self.slept}) - 1)); '
            f'[ $# = 0 ] || echo "$1 7" >{self.clock}; [ $# != 1 ] || {{ {then}; }}',
        )

    def answer(self, text: str | bytes = SAID, *, newer: bool = True) -> None:
        """Let the daemon have written its notice, after the mark or before."""
        self.mark.touch()
        self.notice.write_bytes(text if isinstance(text, bytes) else text.encode())
        moment = self.mark.stat().st_mtime_ns + (10**7 if newer else -(10**7))
        os.utime(self.notice, ns=(moment, moment))

    def run(self) -> str:
        code, said, complaint = run(DASH, self.script)
        assert (code, complaint) == (0, "")
        assert not self.mark.exists(), "the next run starts without it"
        return said

    def turns(self) -> int:
        return len(self.slept.read_text().splitlines()) if self.slept.exists() else 0


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


def test_nothing_is_printed_if_no_boot_package_changed(place: Place) -> None:
    place.answer()
    place.mark.unlink()
    assert place.run() == ""


def test_warnings_follow_any_other_run_without_a_wait(place: Place) -> None:
    place.warnings.write_text("runc@2 has \x1bfailed\n")
    place.on_sleep("1010.05")
    assert (place.run(), place.turns()) == ("runc@2 has failed\n", 0)


def test_warnings_are_printed_only_if_the_notice_that_has_them_is_late(place: Place) -> None:
    place.warnings.write_text("runc@2 has failed\n")
    place.on_sleep("1011.45")
    place.answer()
    assert place.run() == SAID
    place.answer(newer=False)
    assert place.run() == f"runc@2 has failed\n{WITHOUT_ANSWER}"


@pytest.mark.parametrize("answer", [SAID, ""])
def test_notice_is_printed_at_once_if_daemon_has_already_written_it(
    place: Place, answer: str
) -> None:
    place.answer(answer)
    place.on_sleep("1010.05")
    assert place.run() == answer
    assert place.turns() == 0


def test_script_polls_until_daemon_writes_notice(place: Place) -> None:
    place.mark.touch()
    place.on_sleep(
        "1010.05", "1010.15", "1010.95", then=f"printf 'It changes.\\n' >{place.notice}"
    )
    assert place.run() == "It changes.\n"
    assert place.turns() == 3
    assert place.slept.read_text() == "0.1\n" * 3


def test_stale_notice_is_replaced_by_fallback_message(place: Place) -> None:
    place.answer(newer=False)
    place.on_sleep("1011.45")
    assert place.run() == WITHOUT_ANSWER


@pytest.mark.parametrize(
    ("spooled", "clocks", "turns"),
    [
        ("", ["1010.08", "1010.09", "1011.19", "1011.20", "1012.00"], 4),
        ("", ["1011.20"], 1),
        ("", ["1099.00"], 1),
        ("", [f"1010.{n:02}" for n in range(30)], 15),
        ("1-end.tmp", ["1010.25", "1011.45"], 2),  # a draft is no note
        ("1-end.ev", ["1010.05", "1010.24", "1010.25", "1010.35"], 3),
    ],
)
def test_wait_ends_after_1250_ms_or_earlier_if_daemon_does_not_read_spool(
    place: Place, spooled: str, clocks: list[str], turns: int
) -> None:
    place.mark.touch()
    (place.spool / (spooled or "x")).touch()
    place.on_sleep(*clocks)
    assert place.run() == WITHOUT_ANSWER
    assert place.turns() == turns


@pytest.mark.parametrize(
    "clock", ["", "soon\n", "x" * 5000, "\0\1", "9.9.99", "-1.00", f"{'9' * 99}.00"]
)
def test_wait_is_bounded_with_unparsable_uptime(place: Place, clock: str) -> None:
    place.mark.touch()
    place.clock.write_text(clock)
    write_program(place.bin / "sleep", f"echo >>{place.slept}")
    place.run()
    assert place.turns() <= 15


def test_missing_sleep_command_ends_wait_with_fallback_message(place: Place) -> None:
    place.mark.touch()
    write_program(place.bin / "sleep", "exit 127")
    assert place.run() == WITHOUT_ANSWER


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        (b"1\n2\n3\n4\n5\n6\n7\n", "1\n2\n3\n4\n5\n"),
        (b"a\x1b[31mred\x07\x00\x7f\tb\r\n", "a[31mredb\n"),
        ("«6.1» → …\n".encode(), "«6.1» → …\n"),
        (b"x" * 5000, "x" * 2000),
        (b"-n\n%s\\n$(id)\n", "-n\n%s\\n$(id)\n"),
    ],
)
def test_notice_is_limited_to_five_lines_without_control_characters(
    place: Place, answer: bytes, said: str
) -> None:
    place.answer(answer)
    assert place.run() == said


def test_nothing_is_printed_if_notice_file_is_a_directory(place: Place) -> None:
    place.answer()
    place.notice.unlink()
    place.notice.mkdir()
    later = place.mark.stat().st_mtime + 1
    os.utime(place.notice, (later, later))
    assert place.run() == ""


@pytest.mark.parametrize("answered", [True, False])
@pytest.mark.parametrize("end", ["", ">/dev/full", ">&-", "<&- >&- 2>&-", "| true"])
def test_script_exits_zero_even_if_stdout_is_closed_or_full(
    place: Place, end: str, *, answered: bool
) -> None:
    place.answer(newer=answered)
    place.on_sleep("1099.00")
    line = f"{{ {DASH} {place.script}; echo $? >{place.folder}/code; }} {end}"
    done = subprocess.run(["/bin/sh", "-c", line], capture_output=True, check=False, timeout=20)
    assert done.stderr == b""
    assert (place.folder / "code").read_text() == "0\n"
    assert not place.mark.exists()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGHUP, signal.SIGTERM])
def test_signal_ends_wait_with_exit_code_zero(place: Place, number: signal.Signals) -> None:
    place.mark.touch()
    sent = place.slept.with_name("sent")
    # However slow this machine is: the wait goes on until the signal is there.
    waits = f"while [ ! -e {sent} ]; do /bin/sleep 0.01; done"
    write_program(place.bin / "sleep", f"echo >>{place.slept}; {waits}")
    running = subprocess.Popen(
        # In the background both are ignored, and a shell cannot trap what was ignored before it.
        ["/usr/bin/env", "--default-signal=HUP,INT", DASH, str(place.script)],
        stdout=subprocess.PIPE,
        start_new_session=True,
    )
    until = time.monotonic() + 10
    while place.turns() < 1 and time.monotonic() < until:
        time.sleep(0.01)
    running.send_signal(number)
    sent.touch()
    said = running.communicate(timeout=20)[0]
    assert (running.returncode, said) == (0, b"")
    assert not place.mark.exists()
    assert place.turns() < 15
