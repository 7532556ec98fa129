"""A rolling update from the last release, and back, under viewers."""

import time

import pytest

from helm.render import CHART, code_blocks, render
from kube.clients import ORIGIN_URL, Viewers, origin_of
from kube.commands import apply, until
from kube.production import PODS, STREAM, assert_no_stall, prepared, stalls_in
from kube.releases import Release
from surface.releases import LAST

VIEWERS = 60
REDIRECTED_S = 30


def purge_at_each(release):
    """Each pod gets a purge, which all of them must confirm."""
    names = [pod.name for pod in release.pods()]
    until(lambda: all(release.alive(name) == names for name in names), 30, "all nodes see each other")
    for name in names:
        result = release.edge(name, "purge", "--prefix", "/live/", "--wait", "10")
        assert sorted(result["reached"]) == names


@pytest.mark.timeout(1200)
def test_an_update_from_the_last_release_and_back(new_namespace, released_chart, note):
    """The update stops after the first pod, so that purges reach nodes of both versions.

    A node that stops interrupts viewers who were redirected less than `REDIRECTED_S` before.
    """
    release, image = Release(new_namespace("versions")), render().edge["image"]
    images = {"released": {"tag": LAST}, "new": {"tag": ""}}
    values = {"replicas": PODS, "origin": {"url": ORIGIN_URL}, "image": images["released"]}
    release.install(values, released_chart)
    apply(*origin_of(release, image))
    audience = Viewers(release, VIEWERS, image=image)
    for version, chart, pause_s in (("new", CHART, REDIRECTED_S), ("released", released_chart, 0)):
        uids = {pod.uid for pod in release.pods()}
        began, before = time.time(), audience.totals()
        for remaining in (PODS - 1, 0):
            values = {"image": images[version], "probes": {"readiness": {"initialDelaySeconds": pause_s}}}
            values["updateStrategy"] = {"rollingUpdate": {"partition": remaining}}
            release.upgrade(values, chart)
            assert len(uids & {pod.uid for pod in release.pods()}) == remaining
            purge_at_each(release)
        played, took_s = audience.totals().since(before), time.time() - began
        note(f"to the {version} version in {took_s:.0f} s: {played}")
        assert played.segments > VIEWERS * took_s / 4, "at least a segment every four seconds"
        assert not played.failures


@pytest.mark.timeout(1500)
def test_the_installation_of_the_last_readme_is_updated_and_rolled_back(
    namespaces, traefik_image, released_chart, tmp_path, note
):
    """With its production.yaml and its commands, behind Traefik. The StatefulSet stays, and nobody stalls."""
    readme = (released_chart / "README.md").read_text("utf-8").partition("## Install it for viewers")[2]
    with prepared(namespaces, traefik_image, tmp_path, low_latency=False) as production:
        reader, release = production.reader, production.release
        (tmp_path / "production.yaml").write_text(code_blocks(readme, "yaml")[0])
        reader.run(code_blocks(readme, "sh")[0].replace("helm/edge", str(released_chart.resolve())))
        production.wait_for_pods(PODS)
        (before,) = release.stateful_sets()
        with production.audience() as audience:
            stop = audience.load_test(STREAM, range(VIEWERS))
            production.wait_for_viewers(VIEWERS)
            began = time.time()
            for block, image in enumerate((render().edge["image"], f"localhost/edge:{LAST}")):
                reader.follow("Update and roll back", block)
                production.wait_for_pods(PODS)
                (now,) = release.stateful_sets()
                assert now["metadata"]["uid"] == before["metadata"]["uid"]
                assert now["spec"]["template"]["spec"]["containers"][0]["image"] == image
                note(f"{image} runs after {time.time() - began:.0f} s")
            took_s, report = time.time() - began, stop()
        note(f"{stalls_in(report)}; errors {report['errors']}; {report['counts']['segments']} segments")
        assert_no_stall(report)
        assert (report["errors"], report["failed_starts"]["count"]) == ({}, 0)
        assert report["counts"]["segments"] > VIEWERS * took_s / 2
