"""End-to-end tests with the real chart and image on a real cluster. `make e2e` prepares both; see the Makefile.

KUBECONFIG            the cluster
E2E_LOAD              command that puts an image archive on the cluster; the trial builds one with Docker or Podman
E2E_FAULTS            program that stops machines, cuts off zones and pauses the API server (faults.py). Without it the
                      tests that need it are deselected. So is the autoscaler's if the cluster has no metrics
E2E_NFT=1             `nft` here filters what pods send each other. Without it the test that needs it is deselected
E2E_RELEASED          folder with the last release, whose image the cluster has (.ci/released_image). Without it the
                      tests of updates from them are deselected
E2E_TRAEFIK_IMAGE     Traefik image. Without it the tests with viewers outside are deselected. They need root,
                      `make tools`, the Gateway API in the cluster, and a cluster on this host
E2E_HAPROXY_IMAGE     HAProxy image, if the cluster cannot pull that of the chart
E2E_NGINX_IMAGE       nginx image, REGISTRY/NAME:TAG, if the cluster cannot pull that of the chart
E2E_PROMETHEUS_IMAGE  Prometheus image, if the cluster cannot pull that of the chart
E2E_GRAFANA_IMAGE     Grafana image or a mock, likewise
E2E_API_PAUSE_S       how long the API server is paused, seconds (120)
E2E_KEEP=1            keep everything on the cluster after the tests
"""

import functools
import os
import shutil
from pathlib import Path

import pytest

from kube import definitions
from kube.clients import Viewers, stop_viewers
from kube.commands import CommandError, kubectl
from kube.faults import Faults
from kube.live import Live
from kube.releases import Namespaces, Release
from surface.releases import LAST

# Tests of the shared release come last, in this order: it runs until the end, and would slow down the others.
ORDER = (
    *(
        "examples",
        "cities",
        "autoscaling",
        "reference",
        "versions",
        "quickstart",
        "lifecycle",
        "install",
        "chart",
    ),
    *("upgrade", "nginx", "drive", "monitoring", "keys", "scale", "failure", "monsoon", "faults"),
    *("advertise", "isolation", "clusters", "orders", "paid", "lost_machines"),
)
TEST_TIMEOUT_S = 420
LOG_LINES = 60

_NAMESPACES = Namespaces()


@functools.cache
def _has_metrics():
    """Whether the cluster measures the resource usage of pods."""
    try:
        return bool(kubectl("get", "--raw", "/apis/metrics.k8s.io/v1beta1", timeout_s=20))
    except CommandError:
        return False


def pytest_report_header():
    cluster = os.environ.get("KUBECONFIG", "default of kubectl")
    return [
        f"cluster: {cluster}, namespaces e2e-{_NAMESPACES.run}-*",
        f"faults: {os.environ.get('E2E_FAULTS') or 'E2E_FAULTS is not set; tests that need it are deselected'}",
        f"metrics: {'yes' if _has_metrics() else 'no; the autoscaler test is deselected'}",
    ]


def _is_shared(item):
    return "default_install" in item.fixturenames


def pytest_collection_modifyitems(config, items):
    """Sort the files, and deselect tests that this cluster does not support."""
    items.sort(key=lambda item: (_is_shared(item), ORDER.index(item.path.stem.removeprefix("test_"))))
    missing = {"faults"} if not os.environ.get("E2E_FAULTS") else set()
    missing |= set() if os.environ.get("E2E_NFT") else {"packet_filter"}
    missing |= set() if os.environ.get("E2E_RELEASED") else {"released_chart"}
    missing |= set() if os.environ.get("E2E_TRAEFIK_IMAGE") else {"traefik_image"}
    missing |= set() if _has_metrics() else {"metrics"}
    deselected = [item for item in items if missing & {*item.fixturenames}]
    config.hook.pytest_deselected(items=deselected)
    items[:] = [item for item in items if item not in deselected]
    for item in items:
        if not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(TEST_TIMEOUT_S))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """Add pods, events and logs of all namespaces to the report of a failed test."""
    report = yield
    if report.failed:
        for namespace in _NAMESPACES.names:
            report.sections.append((f"namespace {namespace}", _describe(namespace)))
    return report


def _describe(namespace):
    def output(*words):
        try:
            return kubectl(*words, "-n", namespace, timeout_s=20)
        except CommandError as error:
            return str(error)

    events = output("get", "events", "--sort-by=.lastTimestamp").splitlines()[-LOG_LINES:]
    parts = [output("get", "pods", "-o", "wide"), *events]
    for pod in output("get", "pods", "-o", "name").split():
        parts += [f"--- {pod}", output("logs", pod, "--all-containers", f"--tail={LOG_LINES}")]
    return "\n".join(parts)


def pytest_terminal_summary(terminalreporter):
    reports = [one for outcome in ("passed", "failed") for one in terminalreporter.stats.get(outcome, [])]
    if notes := [f"{name}: {text}" for one in reports for name, text in one.user_properties]:
        terminalreporter.section("measurements")
        for line in notes:
            terminalreporter.line(line)


@pytest.fixture
def note(request):
    """Adds a measurement to the summary of the run."""
    return lambda text: request.node.user_properties.append((request.node.name, text))


@pytest.fixture(scope="session", autouse=True)
def cluster():
    """Checks the cluster first, and deletes the namespaces at the end."""
    missing = [name for name in ("kubectl", "helm") if shutil.which(name) is None]
    assert not missing, f"not on PATH: {', '.join(missing)}"
    kubectl("get", "nodes", timeout_s=20)
    yield
    _delete(list(_NAMESPACES.names))


def _delete(names):
    for name in names:
        _NAMESPACES.finish(name)


@pytest.fixture(scope="session")
def namespaces():
    """Creates namespaces that last until the end of the run."""
    return _NAMESPACES


@pytest.fixture
def new_namespace():
    """Creates namespaces that are deleted after the test."""
    names = []

    def create(purpose, level="restricted"):
        names.append(_NAMESPACES.create(purpose, level))
        return names[-1]

    yield create
    _delete(names)


@pytest.fixture(scope="session")
def default_install():
    """A release without any values, in a restricted namespace, and the seconds until it was ready."""
    release = Release(_NAMESPACES.create("live"))
    return release, release.install()


@pytest.fixture(scope="session")
def shared(default_install):
    return Live(default_install[0])


@pytest.fixture
def live(shared):
    """Three nodes with a live stream that agree on the members, and an observer."""
    shared.scale(3)
    return shared


@pytest.fixture
def viewers(live):
    """Starts viewers of that stream for one test."""
    yield functools.partial(Viewers, live.release)
    stop_viewers(live.release)


@pytest.fixture(scope="session")
def metrics():
    """Marks tests that need a cluster with metrics."""


@pytest.fixture(scope="session")
def released_chart():
    """The chart of the last release."""
    return Path(os.environ["E2E_RELEASED"], LAST, "helm/edge")


@pytest.fixture(scope="session")
def traefik_image():
    return os.environ["E2E_TRAEFIK_IMAGE"]


@pytest.fixture(params=[name for name in ("helm", "helm3") if shutil.which(name)])
def helm_program(request):
    """`helm`, and `helm3` if that is installed beside it."""
    return request.param


@pytest.fixture(scope="module")
def custom_resources():
    """The cluster has the custom resources that the chart can create, and the namespace for those of monitoring."""
    names = definitions.create_missing()
    yield
    if names:
        kubectl("delete", *names, timeout_s=120)


@pytest.fixture(scope="session")
def packet_filter():
    """Marks tests that filter packets between pods."""


@pytest.fixture(scope="session")
def faults():
    return Faults(os.environ["E2E_FAULTS"])
