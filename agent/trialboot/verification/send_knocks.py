"""Does the work of the service that knocks. It alone may hand packets to the node's links."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.knocks import KnockRequest
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.readers.knock_answers import knock_at_own_links
from trialboot.records.knock_records import KNOCK_ORDER, KNOCK_RESULTS


def knock_and_store_results(host: Host) -> None:
    """Knock as ordered. Raises `HostError` and `StoreError`.

    A refusal by the kernel is a result too: a failed unit would make this host degraded.
    """
    order = KNOCK_ORDER.load(host)
    if not isinstance(order, KnockRequest):
        raise HostError(order.why if order else "no knock is ordered")
    try:
        KNOCK_RESULTS.save(host, knock_at_own_links(host, order))
    except HostError as error:
        KNOCK_RESULTS.save(host, Unknown(str(error)))
