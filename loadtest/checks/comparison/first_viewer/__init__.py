"""The scenarios `cold-zone` and `highlight`: how long the first viewer in a zone waits for its caches."""
