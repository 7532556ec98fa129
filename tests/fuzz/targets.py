"""All targets, by name."""

from fuzz import media, name_server, ports, texts, wire

TARGETS = {
    target.name: target for module in (wire, media, texts, ports, name_server) for target in module.TARGETS
}
