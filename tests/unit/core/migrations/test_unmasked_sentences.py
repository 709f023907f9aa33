"""In an older record, what is shown is masked, and what identifies something stays."""

from trialboot.core.migrations.unmasked_sentences import mask_older_sentences

ARGUMENT, MASKED = "a.password=b", "a.password=***"


def test_sentences_are_masked_and_identities_stay() -> None:
    def record(text: str) -> object:
        check = {"is": "Check", "reasons": [text], "broken": [ARGUMENT], "waits": False}
        good = {"is": "BootSet", "command_line": ARGUMENT}
        return {"is": "Trial", "broken": text, "checks": [check], "good": good, "why": None}

    assert mask_older_sentences(record(ARGUMENT)) == record(MASKED)


def test_changes_are_masked_as_new_ones_are() -> None:
    arguments, setting = mask_older_sentences(
        [
            {"is": "Change", "area": area, "before": "ro", "after": f"ro {ARGUMENT}"}
            for area in ("command_line", "settings")
        ]
    )
    assert (arguments["before"], setting["after"]) == ("ro", f"ro {MASKED}")
    assert arguments["after"].startswith(f"ro {MASKED}#")
