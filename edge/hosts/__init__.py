"""The files that `edge init` writes for hosts with systemd."""
