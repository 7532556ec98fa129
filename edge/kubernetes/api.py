"""Requests to the API server, each with a timeout and a size limit.

Only this module imports the client library, so import it only if discovery is on. The library manages credentials and
connections. Responses are decoded here, because the library's models reject values that they do not know.
"""

import asyncio
import math
import os
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Iterator
from contextlib import asynccontextmanager, contextmanager
from email.utils import parsedate_to_datetime
from typing import Any, Final

import msgspec
from aiohttp import ClientError, ClientResponse
from aiohttp.http_exceptions import LineTooLong
from kubernetes.aio.client import ApiClient, Configuration, CoreV1Api, DiscoveryV1Api
from kubernetes.aio.client.exceptions import OpenApiException
from kubernetes.aio.config import ConfigException, load_incluster_config, load_kube_config

from edge.kubernetes.resources import (
    SERVICE_LABEL,
    ZONE_LABEL,
    AnyResource,
    ApiError,
    Change,
    ConfigMap,
    ConfigMapBody,
    SliceList,
    UnreadableError,
    create_error,
    decode,
)
from edge.model import ConfigError

RESPONSE_MAX_S: Final = 10.0  # for a response, or for the start of a watch
BODY_MAX_BYTES = 16 << 20  # a list of 10,000 pods has about 4 MB
LINE_MAX_BYTES = 1 << 20  # in a watch; a slice has at most 1,000 pods, about 400 kB
_REQUEST_ERRORS = (ClientError, OSError, ConfigException, OpenApiException)  # OSError includes timeouts


class Api:
    """The requests that a pod sends, in one namespace except for nodes. If one fails, it raises `ApiError`."""

    def __init__(self, client: ApiClient, namespace: str) -> None:
        self._core = CoreV1Api(client)
        self._discovery = DiscoveryV1Api(client)
        self._namespace = namespace

    async def slices(self, service: str) -> SliceList:
        """List the EndpointSlices of a Service."""
        request = self._discovery.list_namespaced_endpoint_slice_without_preload_content(
            self._namespace,
            label_selector=f"{SERVICE_LABEL}={service}",
            timeout_seconds=math.ceil(RESPONSE_MAX_S),
            _request_timeout=RESPONSE_MAX_S,
        )
        return await _response(request, SliceList)

    async def watch(self, service: str, version: str, seconds: int) -> AsyncGenerator[Change]:
        """Watch a Service's EndpointSlices for changes after `version`, for about `seconds`."""
        request = self._discovery.list_namespaced_endpoint_slice_without_preload_content(
            self._namespace,
            label_selector=f"{SERVICE_LABEL}={service}",
            resource_version=version,
            allow_watch_bookmarks=True,
            watch=True,
            timeout_seconds=seconds,
            _request_timeout=seconds + RESPONSE_MAX_S,
        )
        with _as_api_error():
            async with asyncio.timeout(RESPONSE_MAX_S):
                response = await request
            async with response:
                await _raise_for_status(response)
                while (line := await response.content.readline()).endswith(b"\n"):
                    yield decode(line, Change)

    async def zone_of(self, machine: str) -> str:
        """The zone label of a Kubernetes node; empty if it has none. This needs a ClusterRole."""
        request = self._core.read_node_without_preload_content(machine, _request_timeout=RESPONSE_MAX_S)
        node = await _response(request, AnyResource)
        return (node.metadata.labels or {}).get(ZONE_LABEL, "")

    async def create_event(self, event: dict[str, Any]) -> None:
        """Create an Event (core/v1)."""
        request = self._core.create_namespaced_event_without_preload_content(
            self._namespace,
            event,  # type: ignore[arg-type]  # the library serializes a dict as well
            _request_timeout=RESPONSE_MAX_S,
        )
        await _response(request, AnyResource)

    async def config_map(self, name: str) -> ConfigMap:
        """Read a ConfigMap."""
        request = self._core.read_namespaced_config_map_without_preload_content(
            name, self._namespace, _request_timeout=RESPONSE_MAX_S
        )
        with _as_api_error():
            async with await request as response:
                await _raise_for_status(response)
                return ConfigMap(decode(await _body(response), ConfigMapBody), _date_s(response))

    async def update_config_map(self, name: str, read: ConfigMap, data: dict[str, str]) -> None:
        """Set keys of a ConfigMap. The status is 409 if it has changed since it was `read`."""
        # Without managedFields the API server keeps its own record of them.
        metadata = {key: value for key, value in read.body.metadata.items() if key != "managedFields"}
        body = ConfigMapBody(metadata, read.data | data, read.body.binary_data)
        request = self._core.replace_namespaced_config_map_without_preload_content(
            name,
            self._namespace,
            {"apiVersion": "v1", "kind": "ConfigMap"} | msgspec.to_builtins(body),
            _request_timeout=RESPONSE_MAX_S,
        )
        await _response(request, AnyResource)


@asynccontextmanager
async def connect(namespace: str) -> AsyncIterator[Api]:
    """Connect with the service account of the pod or, outside a pod, with the kubeconfig.

    Raises:
        ConfigError: neither exists.
    """
    async with ApiClient(await _configuration()) as client:
        client.user_agent = "edge"  # appears in the API server's audit log
        yield Api(client, namespace)


async def _configuration() -> Configuration:
    settings = Configuration()
    try:
        load_incluster_config(settings)  # type: ignore[no-untyped-call]
    except ConfigException as pod_error:
        try:
            await load_kube_config(  # type: ignore[no-untyped-call]
                os.environ.get("KUBECONFIG"), client_configuration=settings, persist_config=False
            )
        except Exception as file_error:  # its parsers raise many kinds of errors
            raise ConfigError(
                "kubernetes.discovery",
                f"is on, but there is no service account ({pod_error}) and no kubeconfig ({file_error})",
                "run in a pod with automountServiceAccountToken: true, or set KUBECONFIG to a kubeconfig file",
            ) from None
    # Python 3.13 rejects CAs without a key identifier, which many clusters have. Chain and name are still verified.
    settings.disable_strict_ssl_verification = True
    # aiohttp allows lines of twice this size.
    settings.client_session_kwargs = {"read_bufsize": LINE_MAX_BYTES // 2}
    return settings


@contextmanager
def _as_api_error() -> Iterator[None]:
    """Convert errors of the request to `ApiError`."""
    try:
        yield
    except _REQUEST_ERRORS as error:
        raise ApiError(0, str(error) or type(error).__name__) from None
    except LineTooLong:
        raise UnreadableError(f"the response has a line of more than {LINE_MAX_BYTES} bytes") from None


async def _response[Resource](request: Awaitable[ClientResponse], kind: type[Resource]) -> Resource:
    with _as_api_error():
        async with await request as response:
            await _raise_for_status(response)
            return decode(await _body(response), kind)


def _date_s(response: ClientResponse) -> float:
    try:
        return parsedate_to_datetime(response.headers.get("Date", "")).timestamp()
    except ValueError:
        return math.inf


async def _raise_for_status(response: ClientResponse) -> None:
    if response.status >= 400:
        raise create_error(response.status, await _body(response))


async def _body(response: ClientResponse) -> bytes:
    body = bytearray()
    async for chunk in response.content.iter_any():
        body += chunk
        if len(body) > BODY_MAX_BYTES:
            raise UnreadableError(f"the response has more than {BODY_MAX_BYTES} bytes")
    return bytes(body)
