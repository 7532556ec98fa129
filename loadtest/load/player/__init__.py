"""One viewer: an adaptive player of HLS and DASH that fetches media and keeps a buffer, but decodes nothing."""
