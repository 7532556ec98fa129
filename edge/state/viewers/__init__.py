"""What one process remembers of its viewers, in bounded tables. `edge.decide.viewers` explains the subject."""
