"""The fields of Kubernetes resources that are used, and the errors of API requests. Other fields are ignored."""

from typing import Any, NamedTuple

import msgspec
from msgspec import Struct

SERVICE_LABEL = "kubernetes.io/service-name"  # on every EndpointSlice of a Service
ZONE_LABEL = "topology.kubernetes.io/zone"
_TEXT_MAX = 300  # characters of a response that an error message contains


class ApiError(Exception):
    """A request to the API server failed. This error is handled within the package.

    `status` is the HTTP status, or the code of a Status object; 0 if there was no valid response.
    """

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"{status}: {message}" if status else message)
        self.status = status

    @property
    def is_denied(self) -> bool:
        """Whether the service account lacks a permission, which only an operator can grant."""
        return self.status in (401, 403)

    @property
    def is_conflict(self) -> bool:
        """Whether an update was refused because the resource has changed since it was read."""
        return self.status == 409

    @property
    def is_expired(self) -> bool:
        """Whether the resource version of a watch is too old, so that a new list is needed."""
        return self.status == 410


class UnreadableError(ApiError):
    """The API server sent a response that cannot be decoded."""

    def __init__(self, message: str) -> None:
        super().__init__(0, message)


class Metadata(Struct, rename="camel"):
    """Metadata of any resource."""

    name: str = ""
    resource_version: str = ""
    labels: dict[str, str] | None = None


class TargetRef(Struct):
    """The pod behind an endpoint."""

    name: str = ""
    uid: str = ""


class Endpoint(Struct, rename="camel"):
    """One pod, whether it is ready or not."""

    addresses: list[str]
    zone: str | None = None
    node_name: str | None = None
    target_ref: TargetRef | None = None


class Port(Struct):
    """A port of all endpoints in a slice."""

    name: str | None = None
    port: int | None = None


class EndpointSlice(Struct, rename="camel"):
    """Some of the pods behind a Service (discovery.k8s.io/v1). An empty list can be null."""

    metadata: Metadata
    endpoints: list[Endpoint] | None = None
    ports: list[Port] | None = None


class SliceList(Struct):
    """The response to a list request."""

    metadata: Metadata
    items: list[EndpointSlice] | None = None


class Change(Struct):
    """One line of a watch. `type` is ADDED, MODIFIED, DELETED, BOOKMARK or ERROR."""

    type: str
    object: msgspec.Raw


class StatusObject(Struct):
    """A Status object, which describes an error."""

    code: int = 0
    message: str = ""


class AnyResource(Struct):
    """A resource of which only the metadata is used."""

    metadata: Metadata


class ConfigMapBody(Struct):
    """A ConfigMap. All of its metadata is kept, because an update replaces the whole resource."""

    metadata: dict[str, Any]
    data: dict[str, str] | None = None
    binary_data: dict[str, str] | None = msgspec.field(default=None, name="binaryData")


class ConfigMap(NamedTuple):
    """A ConfigMap, and when it was read."""

    body: ConfigMapBody
    server_time_s: float  # Unix time by the API server's clock; infinite if the response has no date

    @property
    def data(self) -> dict[str, str]:
        """Its keys and values."""
        return self.body.data or {}


def decode[Resource](data: bytes | msgspec.Raw, kind: type[Resource]) -> Resource:
    """Decode JSON as a `kind`.

    Raises:
        UnreadableError: it has another structure.
    """
    try:
        return msgspec.json.decode(data, type=kind)
    except (msgspec.DecodeError, RecursionError) as error:
        raise UnreadableError(f"the response is not a valid {kind.__name__}: {error}") from None


def create_error(status: int, body: bytes | msgspec.Raw) -> ApiError:
    """The error for a response with an error status."""
    try:
        error = msgspec.json.decode(body, type=StatusObject)
    except msgspec.DecodeError, RecursionError:
        text = bytes(body)[:_TEXT_MAX].decode(errors="replace").strip()
        return ApiError(status, text or "no message")
    return ApiError(error.code or status, error.message[:_TEXT_MAX])
