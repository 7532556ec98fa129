"""Chooses what to request of HLS playlists. The functions raise PlaybackError or ValueError if one is malformed."""

from edge.doctor.steering import server_of
from edge.doctor.stream import (
    PATHWAYS_MAX,
    SEGMENTS_MAX,
    TRACKS_MAX,
    Media,
    SteeringTag,
    TrackPlaylist,
    media_of,
)
from edge.doctor.urls import resolve
from edge.player.hls_playlists import parse_media, parse_multivariant, read_variables, resolve_uri
from edge.player.stream import NoSegmentsError, Resource
from edge.playlists.dates import end_of_segments


class Playlist:
    """The text of a playlist from a URL. `parent` is the multivariant playlist that lists it."""

    def __init__(self, url: str, body: bytes, parent: Playlist | None = None) -> None:
        self._url = url
        self._body = body
        self._variables: dict[str, str] = read_variables(body, url, parent._variables if parent else {})

    def renditions(self) -> list[str]:
        """The URLs of the media playlists on the pathway with which players begin; variants come first."""
        offered = parse_multivariant(self._body, self._url, self._variables)
        variants = [variant.url for variant in offered.pathways[offered.first].variants]
        urls = list(dict.fromkeys([*variants[: TRACKS_MAX - 2], *offered.others]))
        return [resolve(self._url, url) for url in urls[:TRACKS_MAX]]

    def steering(self) -> SteeringTag | None:
        """The content steering of a multivariant playlist."""
        offered = parse_multivariant(self._body, self._url, self._variables)
        if not offered.steering_url:
            return None
        pathways = list(offered.pathways.items())[:PATHWAYS_MAX]
        objects = {name: Media(resolve(self._url, pathway.variants[0].url)) for name, pathway in pathways}
        return SteeringTag(resolve(self._url, server_of(offered.steering_url)), objects)

    def track(self) -> TrackPlaylist:
        """The segments of a media playlist."""
        try:
            playlist = parse_media(self._body)
        except NoSegmentsError:
            return TrackPlaylist(url=self._url, init=None, segments=[], is_live=True, segment_s=0)
        is_live = not playlist.has_ended
        listed = playlist.segments[-SEGMENTS_MAX:] if is_live else playlist.segments[:SEGMENTS_MAX]
        init = listed[-1 if is_live else 0].init if listed else None
        return TrackPlaylist(
            url=self._url,
            init=init and self._media(init),
            segments=[self._media(entry.resource) for entry in listed if entry.resource],
            is_live=is_live,
            segment_s=playlist.target_s,
            position=int(playlist.end),
            ends_at=end_of_segments(self._body, len(self._body)) or None,
        )

    def _media(self, resource: Resource) -> Media:
        return media_of(
            self._url, resource._replace(url=resolve_uri(self._url, resource.url, self._variables))
        )
