"""HLS playlists and DASH MPDs: functions that parse and edit them. They know nothing of requests or the cache."""
