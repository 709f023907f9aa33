"""The API server's Service, as a pod's environment names it."""

import pytest

from trialboot.core.settings.probe_targets import (
    ProbeAddress,
    ProbeMethod,
    parse_api_service_from_environ,
)


def service(address: str, port: int) -> ProbeAddress:
    return ProbeAddress(means=ProbeMethod.TCP, address=address, port=port)


@pytest.mark.parametrize(
    ("environment", "expected"),
    [
        (b"", None),
        (b"A=b\0KUBERNETES_SERVICE_HOST=10.43.0.1\0", service("10.43.0.1", 443)),
        (
            b"KUBERNETES_SERVICE_PORT=6443\0KUBERNETES_SERVICE_HOST=fd00::1\0",
            service("fd00::1", 6443),
        ),
        (b"KUBERNETES_SERVICE_HOST=api.example\0", None),
        (b"KUBERNETES_SERVICE_HOST=10.0.0.1\0KUBERNETES_SERVICE_PORT=x\0", None),
        (b"KUBERNETES_SERVICE_HOST=10.0.0.1\0KUBERNETES_SERVICE_PORT=70000\0", None),
        (b"KUBERNETES_SERVICE_PORT=443\0", None),
        (b"XKUBERNETES_SERVICE_HOST=10.0.0.1\0", None),
    ],
)
def test_kubernetes_service_address_is_read_from_pod_environment(
    environment: bytes, expected: ProbeAddress | None
) -> None:
    assert parse_api_service_from_environ(environment) == expected
