"""needrestart restarts the daemon after a package run, but no worker."""

from tests.unit.packaging.scripts import ROOT, run

SPARED = r"""
our %nrconf = (override_rc => {qr(^dbus) => 0});
do(shift) // die $@;
my %restarts = %{$nrconf{override_rc}};
for my $unit (@ARGV) {
    print "$unit\n" if grep { $unit =~ /$_/ && !$restarts{$_} } keys %restarts;
}
"""


def test_needrestart_excludes_workers_and_keeps_its_default_exclusions() -> None:
    units = {path.name for path in (ROOT / "systemd").glob("*.service")} | {"dbus.service"}
    settings = ROOT / "packaging/node/needrestart/trialboot.conf"
    code, spared, complaint = run("perl", "-e", SPARED, settings, *units)
    assert (code, complaint) == (0, "")
    assert units - set(spared.split()) == {"trialbootd.service"}
