"""The player of the demo and the load test: it fetches HLS or DASH and keeps a buffer, but decodes nothing."""
