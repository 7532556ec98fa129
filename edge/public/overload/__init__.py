"""Applies what `edge.decide.overload` has decided to requests: room for sessions, bitrate caps and pacing."""
