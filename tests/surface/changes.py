"""What differs from the last release on purpose.

Each key begins the names of some facts in last-release.json. Its value is a text that the changelog's "Upgrade" section
must have, in the step that says what to do. Empty this table after a release.
"""

CHANGES = {
    "setting.node.tags": "`node.tags`",
    "value.config.node.tags": "`node.tags`",
    "printed edge cdns add 2": "--checks-access",
    "printed edge purge --tag gone": '`purge = "none"`',
    "described GET /v1/report.missing[].reason": "`earlier_version`",
    "python edge.model.NO_HEALTH": "`repr`",
    "python edge.model.Member.knows_starts": "`Member.knows_starts`",
}
