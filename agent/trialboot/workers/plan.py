"""trialboot-plan.service: asks apt what an upgrade would install, for the warnings on screens."""

import sys

from trialboot.core.basic_host_facts import Unknown
from trialboot.host.host import Host
from trialboot.host.output import print_line
from trialboot.package_rollout.failures.package_results import name_version
from trialboot.readers.upgrade_plan import read_upgrade_plan
from trialboot.records.package_records import PLAN
from trialboot.workers import service


def work(host: Host) -> None:
    """Store the versions of a full upgrade, or delete the record if they are not known."""
    plan = read_upgrade_plan(host, automatic=False)
    if isinstance(plan, Unknown):
        print_line(f"what an upgrade would install is not known: {plan.why}")
        PLAN.remove(host)
    else:
        PLAN.save(host, tuple(name_version(*each) for each in plan))


if __name__ == "__main__":
    sys.exit(service.run_worker_main("plan", work))
