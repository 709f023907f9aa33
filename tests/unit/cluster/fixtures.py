"""One authority for all tests, a fake API server and a host for each."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.pki import PKI
from tests.system.kubeserver import KubeServer
from tests.system.twins import Real, TwinCluster
from trialboot.cluster.api import ApiClient
from trialboot.host.host import Host


@pytest.fixture(scope="session")
def keys(tmp_path_factory: pytest.TempPathFactory) -> PKI:
    made = pki.make(tmp_path_factory.mktemp("pki"))
    made.issue_node("node-a", name="brief", days=1)
    made.issue_node("node-ghost", name="ghost")
    made.issue("no-prefix", "/O=system:nodes/CN=node-a")
    return made


@pytest.fixture(scope="session")
def stranger(tmp_path_factory: pytest.TempPathFactory) -> PKI:
    return pki.authority(tmp_path_factory.mktemp("stranger"), "another authority")


@pytest.fixture
def server(keys: PKI) -> Iterator[ApiServer]:
    with ApiServer(keys) as api_server:
        api_server.add_node("node-a")
        yield api_server


@pytest.fixture(scope="session")
def real(kube: KubeServer) -> Real:
    return Real(kube)


@pytest.fixture(
    params=[
        pytest.param(False, id=pytest.HIDDEN_PARAM),
        pytest.param(True, id="and-real", marks=pytest.mark.system),
    ]
)
def compared(request: pytest.FixtureRequest, server: ApiServer) -> Iterator[None]:
    """Run a test twice: in the second round a real API server gets the same requests."""
    if not request.param:
        yield
        return
    real = request.getfixturevalue("real")
    server.cluster = twin = TwinCluster(server.cluster, real)
    yield
    real.give_role(is_given=True)  # other tests share that server
    if twin.differences:
        pytest.fail("\n".join(twin.differences), pytrace=False)


@pytest.fixture
def host(tmp_path: Path, keys: PKI, server: ApiServer) -> Host:
    return kubelet.install(tmp_path / "root", keys, server.url)


@pytest.fixture
def api(host: Host) -> Iterator[ApiClient]:
    with ApiClient(host, timeout=5) as client:
        yield client
