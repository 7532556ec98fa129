"""Section `tracing`: OpenTelemetry spans."""

from edge.config.values import setting, settings_class


@settings_class
class TracingConfig:
    """Which traces to record, and where to send them."""

    enabled: bool = setting(
        "Record spans of requests, fills and purges (true or false). Requires the package's extra `tracing`.",
        default=False,
    )
    endpoint: str = setting(
        "URL of an OTLP collector over HTTP. Without a path, /v1/traces is used.",
        default="http://127.0.0.1:4318",
        max_length=1024,
        pattern=r"^https?://[^/\s@]+(/\S*)?$",
        title="an HTTP URL",
    )
    sample_ratio: float = setting(
        "Share of the traces to record, 0 to 1. All nodes record the same ones.", default=0.01, ge=0, le=1
    )
    service_name: str = setting("Service name in the spans.", default="edge", min_length=1, max_length=128)
    trust_viewers: bool = setting(
        "Continue traces that players started, and record those that they sample (true or false). Only for "
        "trusted players.",
        default=False,
    )

    @property
    def url(self) -> str:
        """The URL to send spans to."""
        bare = self.endpoint.rstrip("/")
        return f"{bare}/v1/traces" if bare.count("/") == 2 else self.endpoint
