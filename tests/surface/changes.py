"""What differs from the last release on purpose.

Each key begins the names of some facts in last-release.json. Its value is a text that the changelog's "Upgrade" section
must have, in the step that says what to do. Empty these tables after a release.
"""

CHANGES = {
    "argument 1 of edge doctor": "`edge doctor` needs no URL",
    "setting.node.capacity": "`node.capacity`",
    "setting.monsoon.ladder_kbps": "`monsoon.ladder_kbps = 800`",
    "setting.steering.enabled": "`steering.enabled`",
    "setting.steering.ttl_s": "`steering.ttl_s`",
    "setting.prewarm.rate_min": "`prewarm.rate_min`",
    "setting.quality.ladder_kbps": "`quality.ladder_kbps`",
    "setting.node.tags": "`node.tags`",
    "value.config.node.tags": "`node.tags`",
    "printed edge cdns add 2": "--checks-access",
    "printed edge purge --tag gone": '`purge = "none"`',
    "described GET /v1/report.missing[].reason": "`earlier_version`",
    "python edge.model.NO_HEALTH": "`repr`",
    "python edge.model.Member.knows_starts": "`Member.knows_starts`",
    "python edge.gossip.GossipNode().view().nodes[].trust": "`NodeView.trust`",
    "setting.cache.fill_timeout_s": "`cache.fill_timeout_s`",
    "value.config.cache.fill_timeout_s": "`cache.fill_timeout_s`",
    "metric edge_cache_prefetched_total": "`edge_cache_prefetched_total`",
    "metric edge_quality_ignored_total": "`edge_quality_ignored_total`",
    "metric edge_quality_overflowed_total": "`edge_quality_overflowed_total`",
    "option edge monitoring --runbook-url": "`--runbook-url`",
    "value.monitoring.prometheusRule.runbookUrl": "`runbookUrl`",
    "metric edge_gossip_false_alarms_total": "`edge_gossip_false_alarms_total`",
    "answer GET /v1/cdns.cdns[].slow": "`slow`",
    "printed edge cdns --output json.cdns[].slow": "`slow`",
    "answer GET /v1/prewarm.retained": "`retained`",
    "printed edge popular --output json.retained": "`retained`",
    "value.public.advertise": "`public.advertise` has no default",
    "value.ingress.enabled": "`ingress.enabled`",
    "value.ingress.hosts": "`ingress.hosts`",
    "value.proxy.enabled": "`proxy.enabled`",
    "option edge demo-viewers --connect-to": "`edge demo-viewers --connect-to`",
}

for _list in (
    "config.routing.trusted_proxies",
    "services[].allow",
    "services[].deny",
    "servicesByName.*.allow",
    "servicesByName.*.deny",
):
    CHANGES[f"value.{_list}[]"] = "Helm refuses a wrong network"

for _field in ("wide_prefetch", "ttl_factor", "popular_factor", "retain_popular"):
    for _source in ("answer GET /v1/monsoon", "printed edge monsoon status --output json"):
        CHANGES[f"{_source}.measures.{_field}"] = f"`{_field}`"

REMOVED_SETTINGS = ("cache.hot_rate", "steering.ttl_max_s")

for _setting in REMOVED_SETTINGS:
    CHANGES[f"setting.{_setting}"] = CHANGES[f"value.config.{_setting}"] = f"`{_setting}`"
    for _command in ("run", "nginx", "nginx-config", "config show"):
        CHANGES[f"option edge {_command} --{_setting.replace('.', '-').replace('_', '-')}"] = f"`{_setting}`"
