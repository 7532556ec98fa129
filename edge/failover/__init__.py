"""Writes the configuration of programs that keep a zone's address alive when a machine is lost."""
