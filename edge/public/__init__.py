"""The public port: HTTP for viewers. `server` has the phases of a request; the other modules do their work."""
