"""One release with three cities behind Traefik."""

import re
import time

import pytest

from helm.render import documented_files
from kube.commands import CommandError, get, kubectl, until
from kube.forwarding import forwarded
from kube.overview import Overview
from kube.production import STREAM, UPGRADE, prepared, stalls_in
from kube.readme import SECTIONS
from kube.traefik import NAMES

VIEWERS, OF_OTHER_CITIES = 50, 10
LINK_KBPS = 7000  # for 28 of the 40 viewers in Mumbai, at the lowest bitrate
CURVE = "time,viewers\n20:00:00,20\n20:00:15,20\n20:01:45,100\n20:30:00,100\n"
RISE_S, CUT_S = 110, 40
# In place of the README's: fewer pods, and viewers of many networks.
ZONES = {
    "mumbai": {"nodes": 1, "networks": ["198.18.0.0/16"]},
    "pune": {"nodes": 1, "networks": ["198.19.0.0/17"]},
    "delhi": {"nodes": 1, "networks": ["198.19.128.0/17"]},
}
PLACES = {f"edge-{zone}-0": zone for zone in ZONES}

pytestmark = pytest.mark.timeout(1500)


def address_of(number):
    """Each viewer has a network of their own. Four in five are in Mumbai."""
    return {4: f"198.19.{number}.1", 9: f"198.19.{128 + number}.1"}.get(number % 10, f"198.18.{number}.1")


@pytest.fixture
def cities(namespaces, traefik_image, tmp_path):
    files = documented_files()
    assert len((files["production.yaml"] + files["cities.yaml"]).splitlines()) <= 15
    values = {"zones": ZONES, "autoscaling": {"enabled": False}, "demo": {"monitoring": {"enabled": True}}}
    with prepared(namespaces, traefik_image, tmp_path, values, low_latency=False) as production:
        production.reader.follow("Install it for viewers")
        yield production


def agreed_viewers(release, overview):
    """The viewers by zone, if Match overview and `edge top` count those of the load test within 5%."""
    top, by_zone = release.execute("edge-mumbai-0", "edge", "top", "--once"), overview.now("Viewers by zone")
    counts = int(re.search(r"Viewers +(\d+)", top)[1]), overview.now("Viewers")[""], sum(by_zone.values())
    assert counts == pytest.approx([VIEWERS] * 3, rel=0.05), top
    return f"edge top, Match overview and its zones count {counts}: {by_zone}"


def zone_to_cut(production):
    """One in which neither Traefik nor Prometheus runs."""
    release = production.release
    (prometheus,) = get("pods", "-n", release.namespace, "-l", "app.kubernetes.io/component=prometheus")
    needed = production.traefik.machine, prometheus["spec"]["nodeName"]
    return next(PLACES[pod.name] for pod in release.pods() if pod.node not in needed)


@pytest.mark.smoke
def test_other_cities_take_a_part_of_a_crowd_and_the_viewers_of_a_cut_zone(cities, faults, note):
    release, addresses, lost = cities.release, cities.traefik.addresses, zone_to_cut(cities)
    assert {pod.name: release.zone(pod) for pod in release.pods()} == PLACES
    cities.traefik.narrow(LINK_KBPS)
    hosts = dict.fromkeys(NAMES, addresses["ingress"]) | {"mumbai.live.example.com": addresses["thin"]}
    (curve := cities.folder / "match.csv").write_text(CURVE)

    with cities.audience(hosts=hosts) as audience, forwarded(release, "prometheus", 9090) as url:
        overview = Overview(release, url)
        options = f"--curve={curve}", "--cmcd=headers"
        stop = audience.load_test(STREAM, range(VIEWERS), *options, address_of=address_of)
        time.sleep(RISE_S)

        def others_have_taken_a_part():
            viewers = overview.now("Viewers by zone")
            if viewers["pune"] + viewers["delhi"] < 2 * OF_OTHER_CITIES:
                raise CommandError(f"viewers by zone: {viewers}")
            return True

        until(others_have_taken_a_part, 60, "the other cities have twice their own viewers")
        time.sleep(10)  # for the last arrivals, and two scrapes
        note(f"at the peak, {agreed_viewers(release, overview)}")
        assert not [reason for _, reason in release.events() if reason.startswith(("Zone", "Partition"))]
        with faults.cut(lost):
            heals_at = time.monotonic() + CUT_S
            time.sleep(CUT_S - 10)
            note(f"without {lost}, {agreed_viewers(release, overview)}")
            time.sleep(max(0, heals_at - time.monotonic()))
        until(lambda: overview.now("Nodes alive")[""] == len(PLACES), 30, "the zone is back")
        report = stop()

    counts = report["counts"]
    note(f"{stalls_in(report)}: {report['stalls']['share']:.2%} of the time; errors {report['errors']}")
    assert (counts["sessions"], report["series"]["viewers"][-2]) == (VIEWERS, VIEWERS)
    assert (counts["failed_starts"], counts["refused_sessions"], counts.get("gave_up", 0)) == (0, 0, 0)
    assert report["stalls"]["share"] < 0.02
    assert report["nodes"].keys() <= {*NAMES}
    expected = {("edge-mumbai-0", "ZoneLost"), ("edge-mumbai-0", "ZoneBack")}
    expected |= {(f"edge-{lost}-0", "Partition"), (f"edge-{lost}-0", "PartitionOver")}
    until(lambda: expected <= release.events().keys(), 30, f"the Events {expected}")
    assert lost in release.events()["edge-mumbai-0", "ZoneLost"]


def test_signed_viewers_play_while_a_release_moves_to_zones_and_is_updated(
    namespaces, traefik_image, tmp_path, note
):
    """Pune's only pod is replaced together with one of Mumbai's, so the other one has all viewers meanwhile."""
    (tmp_path / "two.yaml").write_text("zones: {mumbai: {nodes: 2}, pune: {nodes: 1}, delhi: null}")
    values = {"autoscaling": {"enabled": False}, "replicas": 1}
    with prepared(namespaces, traefik_image, tmp_path, values, low_latency=False) as production:
        reader, release = production.reader, production.release
        production.create_secrets()
        reader.run("helm install edge helm/edge -f production.yaml -f signed.yaml --wait --timeout 10m")
        with pytest.raises(CommandError, match="Move to zones"):
            reader.run(f"{UPGRADE} -f cities.yaml")
        with production.audience() as audience:
            options = f"--key-file={tmp_path / 'signer.json'}", "--city=mumbai=50%", "--city=pune=50%"
            stops = [audience.load_test(STREAM + "?zone={city}", range(8), *options)]
            production.wait_for_viewers(8)
            reader.run(SECTIONS["Move to zones"][0].replace("cities.yaml", "cities.yaml -f two.yaml"))
            stops.append(audience.load_test(STREAM + "?zone={city}", range(8, 16), *options))
            production.wait_for_viewers(16)
            reader.run(f"{UPGRADE} --set podAnnotations.version=next")
            production.wait_for_pods(3)
            reports = [stop() for stop in stops]
        for report in reports:
            note(f"{stalls_in(report)}; errors {report['errors']}; from {report['nodes']}")
        assert [(report["stalls"]["count"], report["errors"]) for report in reports] == [(0, {})] * 2
        assert reports[1]["nodes"].keys() >= {"mumbai.live.example.com", "pune.live.example.com"}
        # With Helm 4, this needs the hook for the StatefulSet of a zone.
        kubectl("scale", "statefulset", "edge-pune", "--replicas=2", "-n", release.namespace)
        reader.run(UPGRADE)
        production.wait_for_pods(3)
        reader.run("helm test edge")
        assert [pod.name for pod in release.all_ready()] == ["edge-mumbai-0", "edge-mumbai-1", "edge-pune-0"]
