"""Tracing by OpenTelemetry: spans of requests, lookups, fills, routes and purges.

It needs the packages of the extra `tracing`, and is imported only if tracing is on. Spans must not contain anything
that identifies a viewer: no address, session, user agent, query or cookie.
"""
