# The alerts, as a Prometheus rule file. Each has a section in docs/runbooks/. The chart and `edge monitoring` replace the selector
# of the job, which every series needs, and the URL of the runbook.
# Critical alerts page: for viewers, or because data or access control is at risk. Alerts about causes are warnings.
groups:
  - name: edge
    rules:
      # The worst zone counts. A member that is still scraped reports its own viewers, although other nodes cannot reach it.
      # If these have fallen silent there and have appeared nowhere else, they are lost after all.
      - alert: EdgeViewersInTrouble
        expr: >-
          max by (namespace, job) ((sum by (namespace, job, zone) (edge_viewers_troubled{job="edge"}
            or edge_viewers_refused{job="edge"} * on (namespace, job, instance) group_left (zone) edge_node_info{job="edge"}
            or max by (namespace, job, member, zone) (edge_viewers_unreachable{job="edge"})
            unless on (namespace, job, member) (label_join(edge_node_info{job="edge"}, "member", "", "name")
              unless on (namespace, job, instance) edge_viewers_silent{job="edge"} > 0)) >= 5)
          / sum by (namespace, job, zone) (edge_viewers{job="edge"}
            or edge_viewers_refused{job="edge"} * on (namespace, job, instance) group_left (zone) edge_node_info{job="edge"}
            or max by (namespace, job, member, zone) (edge_viewers_unreachable{job="edge"})
            unless on (namespace, job, member) (label_join(edge_node_info{job="edge"}, "member", "", "name")
              unless on (namespace, job, instance) edge_viewers_silent{job="edge"} > 0))) >= 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the viewers in the worst zone are in trouble or refused."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeViewersInTrouble
      - alert: EdgeClusterDown
        expr: >-
          max by (namespace, job) (up{job="edge"}) == 0 or absent(up{job="edge"})
          or max by (namespace, job) (edge_nginx_up{job="edge"}) == 0
          or max by (namespace, job) (edge_dns_answering{job="edge"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node can be scraped, or viewers can reach none; their trouble cannot be measured.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeClusterDown
      - alert: EdgeNodeDown
        expr: up{job="edge"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot scrape {{ $labels.pod }}.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNodeDown
      # Viewers who were there have lost their way in. They fall silent, so no other alert counts them.
      - alert: EdgeZoneAddressDead
        expr: max by (namespace, job, zone) (edge_zone_addresses_dead{job="edge"}) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: No viewer gets in at an address of zone {{ $labels.zone }}.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeZoneAddressDead
      - alert: EdgeMemberUnreachable
        expr: >-
          max by (namespace, job) (edge_members{job="edge",status="unreachable"}) > 0
          unless on (namespace, job) edge_partition_lost{job="edge"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Up to {{ $value }} members do not answer and did not leave the cluster.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeMemberUnreachable
      - alert: EdgeViewsDiffer
        expr: >-
          max by (namespace, job) (edge_members{job="edge",status="alive"})
          - min by (namespace, job) (edge_members{job="edge",status="alive"}) > 0
          unless on (namespace, job) edge_partition_lost{job="edge"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Nodes disagree on which members are alive; the cluster may be split.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeViewsDiffer
      - alert: EdgePartition
        expr: max by (namespace, job) (edge_partition_lost{job="edge"}) > 0
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: A network partition splits the cluster; the smaller side has lost up to {{ $value }} members.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgePartition
      - alert: EdgeMonsoon
        expr: max by (namespace, job) (edge_monsoon_level{job="edge"}) >= 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Nodes have a lasting shortage (monsoon mode, up to level {{ $value }}).
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeMonsoon
      - alert: EdgeEventLoopLag
        expr: edge_event_loop_lag_seconds{job="edge"} > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The event loop of {{ $labels.pod }} lags by {{ $value | humanizeDuration }}; other nodes may suspect it.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeEventLoopLag
      - alert: EdgeDnsFails
        expr: edge_dns_answering{job="edge"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The name server of {{ $labels.pod }} gives no addresses.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeDnsFails
      - alert: EdgeUnroutable
        expr: sum by (namespace, job) (rate(edge_unroutable_total{job="edge"}[2m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Viewers ask for a node, and no node can take them.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeUnroutable
      - alert: EdgeOriginFillsFail
        expr: >-
          sum by (namespace, job) (rate(edge_cache_fill_errors_total{job="edge"}[2m]))
          / sum by (namespace, job) (rate(edge_cache_fills_total{job="edge"}[2m])) > 0.05
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the cache fills from the origin fail."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeOriginFillsFail
      - alert: EdgeOriginDown
        expr: count by (namespace, job, origin) (edge_origin_up{job="edge"} == 0) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes have stopped using the origin {{ $labels.origin }} because it fails."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeOriginDown
      - alert: EdgeNoOrigin
        expr: max by (namespace, job) (edge_origin_up{job="edge"}) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: No node has a working origin; only cached content is served.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNoOrigin
      - alert: EdgeStreamStuck
        expr: max by (namespace, job, service_name, origin) (edge_stream_stuck_seconds{job="edge",reason!="ended"}) > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: A live stream from {{ $labels.origin }} has been stuck for {{ $value | humanizeDuration }}, and no origin has anything newer.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeStreamStuck
      - alert: EdgeStreamMoved
        expr: max by (namespace, job, service_name, origin) (edge_stream_moved{job="edge"}) > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} live streams have been moved to {{ $labels.origin }} because they stopped at their origin."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeStreamMoved
      - alert: EdgeCertificateExpires
        expr: >-
          min by (namespace, job) ({__name__=~"edge_(tls|admin|zone)_certificate_expiry_timestamp_seconds",job="edge"})
          - time() < 604800
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A certificate of a zone address or of a node expires in {{ $value | humanizeDuration }}.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeCertificateExpires
      - alert: EdgeCertificateUnreadable
        expr: max without (content) (edge_file_rejected{content="tls",job="edge"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} cannot load its changed TLS files and keeps using the old ones."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeCertificateUnreadable
      - alert: EdgeNginxDown
        expr: edge_nginx_up{job="edge"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: nginx in {{ $labels.pod }} does not answer; no viewers are sent to this node.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNginxDown
      - alert: EdgeNginxLogLost
        expr: rate(edge_nginx_log_skipped_bytes_total{job="edge"}[5m]) > 0 or rate(edge_nginx_log_lost_lines_total{job="edge"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} misses lines of the nginx access log and reports too little load and popularity."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNginxLogLost
      - alert: EdgeNginxDiskFull
        expr: edge_nginx_disk_full{job="edge"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cache volume of {{ $labels.pod }} is almost full; nginx stores nothing more.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNginxDiskFull
      - alert: EdgeNginxPurgeFails
        expr: increase(edge_nginx_purge_errors_total{job="edge"}[5m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pod }} cannot purge some files from the nginx cache; viewers may still get purged content."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNginxPurgeFails
      - alert: EdgeCdnDown
        expr: count by (namespace, job, cdn) (edge_cdn_up{job="edge"} == 0) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes send no viewers to the CDN {{ $labels.cdn }} because its health checks fail."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeCdnDown
      - alert: EdgeCdnPurgeFails
        expr: >-
          sum by (namespace, job, cdn, outcome)
          (increase(edge_cdn_purges_total{job="edge",outcome=~"failed|dropped|unsupported"}[10m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Purges were not carried out at the CDN {{ $labels.cdn }} ({{ $labels.outcome }}); its viewers may still get purged content.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeCdnPurgeFails
      - alert: EdgeCdnPurgesWait
        expr: max by (namespace, job, cdn) (edge_cdn_purge_oldest_seconds{job="edge"}) > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A purge has waited {{ $value | humanizeDuration }} for the CDN {{ $labels.cdn }}.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeCdnPurgesWait
      - alert: EdgeStateNotStored
        expr: edge_state_stored{job="edge"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} cannot write its state file; it keeps new purges and settings in memory only."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeStateNotStored
      - alert: EdgeRevocationFails
        expr: increase(edge_nginx_revocation_errors_total{job="edge"}[5m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pod }} cannot tell nginx of revocations; revoked viewers may still be served."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeRevocationFails
      - alert: EdgeAccessLogDrops
        expr: increase(edge_access_log_lines_total{job="edge",outcome!="written"}[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} drops lines of its access log ({{ $labels.outcome }})."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeAccessLogDrops
      - alert: EdgeSeedsDoNotResolve
        expr: increase(edge_seed_lookup_failures_total{job="edge"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} cannot resolve a seed address; a restarted node may not find the cluster."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeSeedsDoNotResolve
      - alert: EdgeForeignDatagrams
        expr: >-
          sum by (namespace, job, reason)
          (rate(edge_gossip_dropped_total{job="edge",reason=~"unknown_key|authentication|version"}[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Datagrams with another key, cluster or version arrive ({{ $labels.reason }}).
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeForeignDatagrams
      - alert: EdgePropagationSlow
        expr: >-
          histogram_quantile(0.95, sum by (namespace, job, class, le)
          (rate(edge_gossip_propagation_seconds_bucket{job="edge"}[5m]))) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 5% of the {{ $labels.class }} gossip messages are more than {{ $value | humanizeDuration }} old when they arrive.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgePropagationSlow
      - alert: EdgeClockWrong
        expr: abs(edge_clock_ahead_seconds{job="edge"}) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.pod }} differs from the cluster by {{ $value | humanizeDuration }}.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeClockWrong
      - alert: EdgeStormGuard
        expr: >-
          sum by (namespace, job, pod) (rate(edge_gossip_limited_total{job="edge"}[2m])
          or rate(edge_gossip_dropped_total{job="edge",reason="flood"}[2m])) > 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} receives more gossip than its rate limit and drops part of it."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeStormGuard
      - alert: EdgeFillsSlow
        expr: >-
          histogram_quantile(0.95, sum by (namespace, job, le)
          (rate(edge_cache_fill_seconds_bucket{job="edge",outcome="origin"}[5m]))) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 5% of the cache fills from the origin take more than {{ $value | humanizeDuration }}.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeFillsSlow
      - alert: EdgeOriginNotSpared
        expr: >-
          sum by (namespace, job) (rate(edge_origin_requests_total{job="edge"}[5m]))
          / (sum by (namespace, job) (rate(edge_requests_total{job="edge"}[5m])) > 500) > 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests reach the origin; the cache hit rate is too low."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeOriginNotSpared
      - alert: EdgeNearCapacity
        expr: >-
          max by (namespace, job) (edge_cluster_viewers{job="edge"} / edge_cluster_capacity_viewers{job="edge"}) > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The nodes use {{ $value | humanizePercentage }} of their current capacity.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNearCapacity
      - alert: EdgeViewersRefused
        expr: sum by (namespace, job) (rate(edge_admission_refused_total{job="edge",reason="full"}[2m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: New viewers are rejected because no node has capacity left.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeViewersRefused
      - alert: EdgeScheduleLacksRoom
        expr: >-
          max by (namespace, job) (edge_schedule_needed_streams{job="edge"})
          > max by (namespace, job) (edge_schedule_capacity_streams{job="edge"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Scheduled events need capacity for {{ $value | humanize }} viewers, and the live nodes have less.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeScheduleLacksRoom
      - alert: EdgePlaybackStalls
        expr: >-
          max by (namespace, job, zone) (edge_quality_stall_ratio{job="edge",isp=""}) > 0.05
          and max by (namespace, job, zone) (edge_quality_sessions{job="edge",isp=""}) >= 20
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests in zone {{ $labels.zone }} come from players with an empty buffer."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgePlaybackStalls
      - alert: EdgeCacheDisk
        expr: >-
          max by (namespace, job, pod) (edge_cache_disk_full{job="edge"}) == 1
          or sum by (namespace, job, pod) (increase(edge_cache_disk_errors_total{job="edge"}[10m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk cache of {{ $labels.pod }} is full or fails; new objects are stored in memory only.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeCacheDisk
      - alert: EdgeTokensRefused
        expr: >-
          sum by (namespace, job) (rate(edge_signing_refused_total{job="edge"}[5m]))
          / (sum by (namespace, job) (rate(edge_requests_total{job="edge"}[5m]))
          + sum by (namespace, job) (rate(edge_signing_refused_total{job="edge"}[5m])) > 1) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests are rejected because they have no valid token."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeTokensRefused
      - alert: EdgeFileUnreadable
        expr: >-
          max without (content) (edge_file_rejected{content!="tls",job="edge"}) == 1
          or increase(edge_keys_command_failures_total{job="edge"}[15m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} cannot load a changed file of keys, tokens, networks or services and keeps using the old content."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeFileUnreadable
      - alert: EdgeKeysWait
        expr: max by (namespace, job, pod) (edge_keys_waiting{job="edge"}) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} cannot finish a key rotation: a member lacks the new key or still needs the old one."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeKeysWait
      - alert: EdgeMemberNotBelieved
        expr: max by (namespace, job) (edge_trust_quarantined{job="edge"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} members are quarantined because their reports are wrong; they get no viewers."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeMemberNotBelieved
      - alert: EdgeNodeDoubted
        expr: max by (namespace, job, pod) (edge_trust_doubters{job="edge"}) > 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} members distrust the reports of {{ $labels.pod }}."
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeNodeDoubted
      - alert: EdgeAdminRefused
        expr: sum by (namespace, job, pod) (rate(edge_admin_refused_total{job="edge"}[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The admin port of {{ $labels.pod }} refuses {{ $value | humanize }} requests and connections per second.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeAdminRefused
      # Only the Prometheus of a cluster file has this job, so the chart leaves this alert out.
      - alert: EdgeBalancerDown
        expr: up{job="edge-balancers"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot scrape HAProxy on {{ $labels.instance }}.
          runbook_url: http://127.0.0.1:7701/runbooks/EdgeBalancerDown
