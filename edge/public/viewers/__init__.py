"""What a request tells about its viewer: address, place and health. `edge.decide.viewers` explains the subject."""
