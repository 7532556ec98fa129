"""The recommended installation, scaled down, with Traefik, TLS, and origins and viewers outside the cluster."""

import time
from contextlib import ExitStack, contextmanager

from certificates import Authority
from helm.render import merged
from kube.commands import CommandError, kubectl, until
from kube.outside import LOW_LATENCY_PATH, Audience, live_origin, low_latency_origin
from kube.readme import SECTIONS, Reader
from kube.releases import READY_S, Release
from kube.traefik import NAMES, Traefik

PODS, VIEWERS, LOW_LATENCY_VIEWERS = 3, 60, 8
ROUTE = "https://live.example.com/v1/route"
STREAM = f"{ROUTE}/live/main.m3u8"
UPGRADE = "helm upgrade edge helm/edge --reset-then-reuse-values --wait --timeout 10m"
FEW_RESOURCES = {
    "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
    "nginx": {"resources": {"requests": {"cpu": "50m", "memory": "64Mi"}}},
}
SCALED_DOWN = FEW_RESOURCES | {
    "image": {"registry": "localhost"},
    "config": {"node": {"capacity": 1000}},
    "autoscaling": {"minReplicas": PODS, "maxReplicas": PODS},
    "cache": {"volume": {"size": "1Gi"}},
    "tests": {"timeoutSeconds": 20},
}


@contextmanager
def prepared(namespaces, traefik_image, folder, values=None, *, low_latency=True):
    """A `Production` in a namespace of its own, in which the chart is not installed yet."""
    with ExitStack() as stack:
        namespace = namespaces.create("production")
        stack.callback(namespaces.finish, namespace)
        traefik = Traefik(namespace, traefik_image)
        stack.callback(traefik.delete)
        here = {
            "origin": {"url": stack.enter_context(live_origin(folder))},
            "hostAliases": [{"ip": traefik.addresses["ingress"], "hostnames": NAMES}],
        }
        if low_latency:
            origin = stack.enter_context(low_latency_origin(folder))
            here["services"] = [{"name": "low", "paths": ["/low/"], "origins": [origin]}]
        yield Production(namespace, traefik, folder, merged(SCALED_DOWN | here, values or {}))


class Production:
    """`values` are what the tests add to production.yaml."""

    def __init__(self, namespace, traefik, folder, values):
        self.release, self.traefik, self.folder, self.values = Release(namespace), traefik, folder, values
        self.reader = Reader(namespace, folder, values)
        self.authority = Authority(folder)
        self.authority.sign("tls", "live.example.com", "*.edge.example.com")

    def create_secrets(self):
        """The README's commands for the installation and for signed URLs, without Helm; a signed URL."""
        script = SECTIONS["Install it for viewers"][0] + SECTIONS["Require signed URLs"][0]
        return self.reader.run(f"helm() {{ :; }}\n{script}").split()[-1]

    def audience(self, route="ingress", hosts=None):
        """Viewers who come through the `ingress` or the `gateway`, or who find names in `hosts`."""
        hosts = hosts or dict.fromkeys(NAMES, self.traefik.addresses[route])
        return Audience(self.folder / f"{route}-{time.time_ns()}", hosts, self.authority.ca_file)

    def wait_for_pods(self, count):
        until(lambda: len(self.release.all_ready()) == count, READY_S, f"{count} pods are ready")
        self.release.wait_for_rollout()

    def counted(self):
        """The viewers that each pod counts."""
        pods = f"/api/v1/namespaces/{self.release.namespace}/pods"
        texts = {
            pod: kubectl("get", "--raw", f"{pods}/{pod.name}:7701/proxy/metrics")
            for pod in self.release.pods()
        }
        return {pod: float(text.partition("\nedge_streams ")[2].split()[0]) for pod, text in texts.items()}

    def wait_for_viewers(self, count):
        """Wait until all pods together count so many, within 5%."""

        def are_counted():
            time.sleep(2)  # asking all pods takes processor time from the viewers
            if abs((counted := sum(self.counted().values())) / count - 1) > 0.05:
                raise CommandError(f"{counted:.0f} viewers")
            return True

        until(are_counted, 90, f"{count} viewers are counted")

    @contextmanager
    def watched(self, note, url=STREAM, *options, may_redirect=False):
        """Viewers, some with low latency, and ffmpeg play during the block, without a failed request."""
        before, count = self.traefik.statuses(), VIEWERS + LOW_LATENCY_VIEWERS
        with self.audience() as audience:
            reports = [
                audience.load_test(STREAM, range(VIEWERS), *options),
                audience.load_test(ROUTE + LOW_LATENCY_PATH, range(VIEWERS, count)),
            ]
            played_s = audience.ffmpeg(url)
            self.wait_for_viewers(count + 1)
            began, began_at_s = time.time(), played_s()
            yield
            self.wait_for_viewers(count + 1)
            took_s, ffmpeg_s = time.time() - began, played_s() - began_at_s
            statuses, (plain, low) = self.traefik.statuses() - before, [report() for report in reports]
        stalls = f"stalls {plain['stalls']['count']}, with low latency {low['stalls']['count']}"
        note(f"in {took_s:.0f} s: Traefik {dict(statuses)}, {stalls}, ffmpeg played {ffmpeg_s:.0f} s")
        assert [(one["errors"], one["failed_starts"]["count"]) for one in (plain, low)] == [({}, 0)] * 2
        # 499: a player has changed its mind.
        assert statuses.keys() <= {200, 206, 499, *[302] * may_redirect}
        assert plain["counts"]["segments"] > VIEWERS * took_s / 4
        assert low["counts"]["parts"] > LOW_LATENCY_VIEWERS * took_s / 2
        assert ffmpeg_s > took_s - 15
