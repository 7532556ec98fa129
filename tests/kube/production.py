"""The recommended installation, scaled down, with Traefik, TLS, and origins and viewers outside the cluster."""

import time
from contextlib import ExitStack, contextmanager

import psutil

from certificates import Authority
from helm.render import merged
from kube.commands import CommandError, kubectl, until
from kube.outside import LOW_LATENCY_PATH, Audience, live_origin, low_latency_origin
from kube.readme import SECTIONS, Reader
from kube.releases import READY_S, Release
from kube.traefik import NAMES, Traefik
from loadtest.load.drive.verdicts import LATENESS_MAX_MS

PODS, VIEWERS, LOW_LATENCY_VIEWERS = 3, 60, 8
CONTROL_NUMBERS = range(200, 208)
ROUTE = "https://live.example.com/v1/route"
PATH = "/live/main.m3u8"
STREAM = ROUTE + PATH
UPGRADE = "helm upgrade edge helm/edge --reset-then-reuse-values --wait --timeout 10m"
FEW_RESOURCES = {
    "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
    "nginx": {"resources": {"requests": {"cpu": "50m", "memory": "64Mi"}}},
}
SCALED_DOWN = FEW_RESOURCES | {
    "image": {"registry": "localhost"},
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


def stalls_in(report):
    """The stalls of a load test, and what helps to find their cause."""
    series, stalls = report["series"], report["stalls"]
    at_s = [round(one) for one, count in zip(series["t_s"], series["stalled"], strict=True) if count]
    when = f" of {stalls['seconds']:.1f} s in all, seen in the seconds {at_s}" if stalls["count"] else ""
    return f"{stalls['count']} stalls{when}, timers {report['lateness_ms']['p99']:.0f} ms late (p99)"


def assert_no_stall(report):
    """A process with many viewers may be short of processor time while the control is not. Its timers show that."""
    is_starved = report["lateness_ms"]["p99"] > LATENESS_MAX_MS
    cause = "the machine was too slow for the viewers' own process" if is_starved else "viewers stalled"
    assert report["stalls"]["count"] == 0, f"{cause}: {stalls_in(report)}"


class Production:
    """`values` are what the tests add to production.yaml."""

    def __init__(self, namespace, traefik, folder, values):
        self.release, self.traefik, self.folder, self.values = Release(namespace), traefik, folder, values
        self.reader = Reader(namespace, folder, values)
        self.authority = Authority(folder)
        self.authority.sign("tls", "live.example.com", "*.live.example.com", "*.edge.example.com")

    def create_secrets(self):
        """The README's commands for the installation and for signed URLs, without Helm; a signed URL."""
        script = SECTIONS["Install it for viewers"][0] + SECTIONS["Require signed URLs"][0]
        return self.reader.run(f"helm() {{ :; }}\n{script}").split()[-1]

    def audience(self, route="ingress", hosts=None):
        """Viewers who come through the `ingress` or the `gateway`, or who find names in `hosts`."""
        hosts = hosts or dict.fromkeys(NAMES, self.traefik.addresses[route])
        return Audience(self.folder / f"{route}-{time.time_ns()}", hosts, self.authority.ca_file)

    def control(self, audience, note):
        """Start viewers who play straight from the origins. The result stops them, and fails if they have stalled."""
        urls = [self.values["origin"]["url"] + PATH]
        urls += [one["origins"][0] + LOW_LATENCY_PATH for one in self.values.get("services", ())]
        stop = audience.load_test(urls[0], CONTROL_NUMBERS, *urls[1:])
        psutil.cpu_percent()  # the next call gives the mean since this one

        def check():
            report = stop()
            note(f"control: {stalls_in(report)}; the machine was {psutil.cpu_percent():.0f}% busy")
            assert len(report["nodes"]) == len(urls), "the control does not watch every origin"
            assert (report["stalls"]["count"], report["errors"]) == (0, {}), (
                f"the machine was too slow: viewers who do not use the cluster had {stalls_in(report)}"
            )

        return check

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
        """Viewers, some with low latency, and ffmpeg play during the block, without a stall or a failed request."""
        before, count = self.traefik.statuses(), VIEWERS + LOW_LATENCY_VIEWERS
        opened = time.time()
        with self.audience() as audience:
            check_control = self.control(audience, note)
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
            note(f"in {took_s:.0f} s: Traefik {dict(statuses)}, ffmpeg played {ffmpeg_s:.0f} s")
            note(f"viewers: {stalls_in(plain)}; with low latency: {stalls_in(low)}")
            for line in self.traefik.slow_requests(time.time() - began):
                note(line)
            check_control()
        assert_no_stall(plain)
        assert_no_stall(low)
        assert [(one["errors"], one["failed_starts"]["count"]) for one in (plain, low)] == [({}, 0)] * 2
        assert self.traefik.failed_requests(time.time() - opened) == []
        assert {status for status in statuses if status < 400} <= {200, 206, *[302] * may_redirect}
        assert plain["counts"]["segments"] > VIEWERS * took_s / 4
        assert low["counts"]["parts"] > LOW_LATENCY_VIEWERS * took_s / 2
        assert ffmpeg_s > took_s - 15
