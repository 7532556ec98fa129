"""All targets, by name."""

from fuzz import media, name_server, ports, texts, tokens, wire

TARGETS = {
    target.name: target
    for module in (wire, media, texts, tokens, ports, name_server)
    for target in module.TARGETS
}
