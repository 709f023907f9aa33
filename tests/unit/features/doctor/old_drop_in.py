"""The file that `doctor --set upgrades` wrote in 0.9.0."""

DROP_IN_OF_0_9_0 = """\
# Written by trialboot (doctor --set upgrades); «trialboot doctor --unset upgrades» removes it.
[Service]
# Only exit code 3 skips the upgrade: it runs if trialboot is missing, crashes or hangs.
# A wait during the boot would keep the system «starting», so then there is only one question.
# Newer versions of apt fail their service if one of its commands takes 12 hours.
# With KillMode=process, a stop signals only the shell.
ExecCondition=/bin/sh -c '\\
    [ "$$(systemctl is-system-running)" = starting ] || set -- --wait 690m; \\
    timeout 715m trialboot may-upgrade --automatic "$$@" & \\
    trap "kill $$!; wait; exit 0" TERM; \\
    wait $$!; [ $$? != 3 ]'
ExecStopPost=-timeout 60 trialboot may-upgrade --done
"""
