"""What the phases `admit`, `edit` and `deliver` do with playlists: links, tokens in them, and compression."""
