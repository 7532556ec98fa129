"""Part of the phase `deliver`: the header fields that a service sets for its viewers."""

from edge.config.response_headers import parse_response_headers
from edge.http import cors
from edge.http.request import Client, Request
from edge.http.response import Response


def set_service_headers(request: Request, response: Response) -> None:
    """Apply `response_headers` and `cors_sites` to an object. A cache in front does the latter for each viewer."""
    service = request.key.service
    if service.response_headers:
        own = parse_response_headers(service.response_headers)
        response.headers = {
            name: value for name, value in response.headers.items() if name.lower() not in own
        }
        response.headers.update([field for field in own.values() if field[1]])
    if service.cors_sites and request.client is Client.VIEWER:
        cors.restrict(response.headers, request.headers, service.cors_sites)
