"""The subject "playlists" of `edge.public`."""
