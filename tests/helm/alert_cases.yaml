# Faults and the alerts that they cause; alerts.py turns them into tests for promtool.
#
# series    metrics of the release `edge` in the namespace `video`. Those without a pod are the same for edge-0 and edge-1.
# interval  of the values; default: 15s
# alerts    `NAME BEFORE DURING AFTER`, in minutes: the alert fires only during the fault. Below it: severity and labels of
#           each instance that fires, and its summary.
# silent    minutes at which no alert of the chart fires

- name: viewers in trouble or refused; 4 of 10 are too few, and 4% too small a share
  series:
    edge_node_info{pod="edge-0",name="edge-0",zone="pune"}: 1x40
    edge_node_info{pod="edge-1",name="edge-1",zone="goa"}: 1x40
    edge_viewers{zone="pune",isp="jio"}: 50x40
    edge_viewers_troubled{zone="pune",isp="jio",reason="late"}: 0x7 2x12 0x19
    edge_viewers_troubled{zone="pune",isp="jio",reason="failed"}: 0x7 1x12 0x19
    edge_viewers{zone="leh"}: 5x40
    edge_viewers_troubled{zone="leh",reason="late"}: 2x40
    edge_viewers{zone="delhi"}: 500x40
    edge_viewers_troubled{zone="delhi",reason="late"}: 20x40
    edge_viewers{pod="edge-1",zone="goa"}: 30x40
    edge_viewers_refused{pod="edge-1",reason="token_key"}: 0x7 90x12 0x19
  alerts:
    EdgeViewersInTrouble 2 3 6:
      critical: 75% of the viewers in the worst zone are in trouble or refused.
- name: 6% of a zone are enough; 4 of 10 are too few, and 4% too small a share
  series:
    edge_viewers{zone="pune",isp="jio"}: 50x40
    edge_viewers_troubled{zone="pune",isp="jio",reason="late"}: 0x7 3x12 0x19
    edge_viewers{zone="leh"}: 5x40
    edge_viewers_troubled{zone="leh",reason="late"}: 2x40
  alerts:
    EdgeViewersInTrouble 2 3 6:
      critical: 6% of the viewers in the worst zone are in trouble or refused.
- name: a node is cut off from the others and from its viewers, and is still scraped
  series:
    edge_node_info{pod="edge-0",name="edge-0",zone="pune"}: 1x40
    edge_node_info{pod="edge-1",name="edge-1",zone="goa"}: 1x40
    edge_viewers_silent{pod="edge-1",zone="goa"}: 0x7 100x7 0x24
    edge_viewers_unreachable{pod="edge-0",member="edge-1",zone="goa"}: _x8 100x7 stale
  alerts:
    EdgeViewersInTrouble 2 3 5:
      critical: 100% of the viewers in the worst zone are in trouble or refused.
- name: a forgotten tab on an old stream, and nobody else
  series:
    edge_viewers{pod="edge-0",zone="pune"}: 1x40
    edge_viewers_troubled{pod="edge-0",zone="pune",reason="stuck"}: 1x40
  alerts:
    EdgeViewersInTrouble 5: {}
- name: a lost machine; both other nodes report its viewers, who count once
  series:
    edge_node_info{pod="edge-0",name="edge-0",zone="pune"}: 1x40
    edge_node_info{pod="edge-1",name="edge-1",zone="pune"}: 1x40
    edge_node_info{pod="edge-2",name="edge-2",zone="pune"}: 1x7 stale
    edge_viewers{zone="pune"}: 150x40
    edge_viewers{pod="edge-2",zone="pune"}: 100x7 stale
    edge_viewers_unreachable{member="edge-2",zone="pune"}: _x8 100x7 stale
  alerts:
    EdgeViewersInTrouble 2 3 5:
      critical: 25% of the viewers in the worst zone are in trouble or refused.
- name: a partition in which both sides serve their viewers
  series:
    edge_node_info{pod="edge-0",name="edge-0",zone="pune"}: 1x40
    edge_node_info{pod="edge-1",name="edge-1",zone="goa"}: 1x40
    edge_viewers{pod="edge-0",zone="pune"}: 100x40
    edge_viewers{pod="edge-1",zone="goa"}: 100x40
    edge_viewers_unreachable{pod="edge-0",member="edge-1",zone="goa"}: _x8 100x7 stale
    edge_viewers_unreachable{pod="edge-1",member="edge-0",zone="pune"}: _x8 100x7 stale
  alerts:
    EdgeViewersInTrouble 3: {}
- name: a rolling update, in which some viewers are late while they change nodes
  series:
    up{pod="edge-0"}: 1x7 0x7 1x24
    up{pod="edge-1"}: 1x19 0x7 1x12
    edge_viewers{pod="edge-0",zone="pune"}: 100x7 stale _x7 0x3 200x20
    edge_viewers{pod="edge-1",zone="pune"}: 100x7 200x11 stale _x7 0x12
    edge_viewers_troubled{pod="edge-0",zone="pune",reason="late"}: _x20 20 0x19
    edge_viewers_troubled{pod="edge-1",zone="pune",reason="late"}: 0x7 20 0x10 stale
  alerts:
    EdgeViewersInTrouble 2: {}
    EdgeViewersInTrouble 3: {}
    EdgeViewersInTrouble 6: {}
    EdgeClusterDown 3: {}
    EdgeClusterDown 6: {}
- name: no pod answers, and then none is a target
  series:
    up: 1x7 0x3 stale _x11 1x16
  alerts:
    EdgeClusterDown 2 4 7: &down
      critical: No node can be scraped, or viewers can reach none; their trouble cannot be measured.
    EdgeClusterDown 2 3 7: *down
- name: nginx fails on all nodes, and later all name servers
  series:
    up: 1x40
    edge_nginx_up: 1x7 0x7 1x24
    edge_dns_answering: 1x23 0x7 1x8
  alerts:
    EdgeClusterDown 2 3 5: *down
    EdgeClusterDown 6 7 9: *down
- name: a pod that cannot be scraped
  series:
    up{pod="edge-0"}: 1x4 0x20 1x400
    up{job="other",pod="x-0"}: 0x30 0x400
  alerts:
    EdgeNodeDown 1 3 40:
      warning pod=edge-0: Prometheus cannot scrape edge-0.
- name: a name server that fails, and one that starts
  series:
    edge_dns_answering{pod="edge-0"}: 1x4 0x20 1x400
    edge_dns_answering{pod="edge-1"}: 1x10 0x2 1x400
  alerts:
    EdgeDnsFails 1 3 40:
      warning pod=edge-0: The name server of edge-0 gives no addresses.
- name: members
  series:
    edge_members{pod="edge-0",status="unreachable"}: 0x8 1x20 0x400
    edge_members{pod="edge-0",status="alive"}: 3x8 2x20 3x400
    edge_members{pod="edge-1",status="alive"}: 3x8 1x20 3x400
  alerts:
    EdgeMemberUnreachable 2 5 40:
      warning: Up to 1 members do not answer and did not leave the cluster.
    EdgeViewsDiffer 2 5 40:
      warning: Nodes disagree on which members are alive; the cluster may be split.
- name: a network partition, and a node that degrades its service
  series:
    edge_members{status="unreachable"}: 0x8 1x20 0x400
    edge_members{pod="edge-0",status="alive"}: 3x8 2x20 3x400
    edge_members{pod="edge-1",status="alive"}: 3x8 1x20 3x400
    edge_partition_lost{pod="edge-0"}: 0x8 1x20 0x400
    edge_partition_lost{pod="edge-1"}: 0x8 2x20 0x400
    edge_monsoon_level{pod="edge-0"}: 1x60 1x400
    edge_monsoon_level{pod="edge-1"}: 0x8 2x40 0x400
  alerts:
    EdgePartition 2 4 40:
      warning: A network partition splits the cluster; the smaller side has lost up to 2 members.
    EdgeMonsoon 2.5 5 40:
      warning: Nodes have a lasting shortage (monsoon mode, up to level 2).
    EdgeMemberUnreachable 5: {}
    EdgeViewsDiffer 5: {}
- name: the event loop
  series:
    edge_event_loop_lag_seconds{pod="edge-0"}: 0.002x8 0.25x40 0.002x400
  alerts:
    EdgeEventLoopLag 6 8 40:
      warning pod=edge-0: The event loop of edge-0 lags by 250ms; other nodes may suspect it.
- name: routing and fills
  series:
    edge_unroutable_total{pod="edge-0"}: 0x8 1+3x40 121x400
    edge_cache_fills_total{pod="edge-0"}: 0+30x60 1800x400
    edge_cache_fill_errors_total{pod="edge-0",reason="timeout"}: 0x8 3+3x40 123x400
  alerts:
    EdgeUnroutable 2 8 40:
      warning: Viewers ask for a node, and no node can take them.
    EdgeOriginFillsFail 2 8 40:
      warning: 10% of the cache fills from the origin fail.
- name: a seed that does not resolve, and datagrams with another key
  interval: 1m
  series:
    edge_seed_lookup_failures_total{pod="edge-2"}: 0x5 1+1x40 41x400
    edge_gossip_dropped_total{pod="edge-2",reason="unknown_key"}: 0x5 0+300x40 12000x400
    edge_gossip_dropped_total{pod="edge-2",reason="replay"}: 0+300x45 13500x400
  alerts:
    EdgeSeedsDoNotResolve 5 25 100:
      warning pod=edge-2: edge-2 cannot resolve a seed address; a restarted node may not find the cluster.
    EdgeForeignDatagrams 10 25 100:
      warning reason=unknown_key: Datagrams with another key, cluster or version arrive (unknown_key).
- name: origins
  series:
    edge_origin_up{origin="http://a"}: 1x8 0x40 1x400
    edge_origin_up{origin="http://b"}: 1x28 0x20 1x400
  alerts:
    EdgeOriginDown 2 5 40:
      warning origin=http://a: 2 nodes have stopped using the origin http://a because it fails.
    EdgeNoOrigin 6 10 40:
      warning: No node has a working origin; only cached content is served.
- name: a stream that is stuck, one that is moved, and one that has ended
  series:
    edge_stream_stuck_seconds{service_name="tv",origin="http://a",reason="frozen"}: _x8 15+15x19 stale
    edge_stream_stuck_seconds{service_name="radio",origin="http://a",reason="ended"}: _x8 15+15x19 stale
    edge_stream_moved{service_name="-",origin="http://b"}: _x8 2x19 stale
  alerts:
    EdgeStreamStuck 2 4 8:
      warning service_name=tv origin=http://a: A live stream from http://a has been stuck for 2m 15s, and no origin has anything newer.
    EdgeStreamMoved 1 2 8:
      warning service_name=- origin=http://b: 2 live streams have been moved to http://b because they stopped at their origin.
- name: certificates
  interval: 1m
  series:
    edge_tls_certificate_expiry_timestamp_seconds{pod="edge-0"}: 606600x60 9999999x400
    edge_tls_certificate_expiry_timestamp_seconds{pod="edge-1"}: 9999999x60 9999999x400
  alerts:
    EdgeCertificateExpires 29 50 100:
      warning: A certificate of a zone address or of a node expires in 6d 23h 40m 0s.
- name: the certificate at a zone address
  interval: 1m
  series:
    edge_zone_certificate_expiry_timestamp_seconds: 606600x60 9999999x400
  alerts:
    EdgeCertificateExpires 29 50 100:
      warning: A certificate of a zone address or of a node expires in 6d 23h 40m 0s.
- name: a dead zone address, of which all nodes know
  series:
    edge_zone_addresses_dead{zone="pune"}: 0x7 1x12 0x19
    edge_zone_addresses_dead{zone="goa"}: '0x40'
  alerts:
    EdgeZoneAddressDead 1 3 6:
      critical zone=pune: No viewer gets in at an address of zone pune.
- name: changed files that are wrong for 50 minutes, and a rejected key command
  interval: 1m
  series:
    edge_file_rejected{pod="edge-0",content="tls"}: 0x10 1x50 0x100
    edge_file_rejected{pod="edge-0",content="services"}: 0x160
    edge_file_rejected{pod="edge-1",content="tls"}: 0x160
    edge_file_rejected{pod="edge-1",content="services"}: 0x10 1x50 0x100
    edge_file_rejected{pod="edge-1",content="networks"}: 0x10 1x20 0x130
    edge_keys_command_failures_total{pod="edge-2"}: 0x45 1x115
  alerts:
    EdgeCertificateUnreadable 10 60 63:
      warning pod=edge-0: edge-0 cannot load its changed TLS files and keeps using the old ones.
    EdgeFileUnreadable 10 60 63:
      warning pod=edge-1: edge-1 cannot load a changed file of keys, tokens, networks or services and keeps using the old content.
      warning pod=edge-2: edge-2 cannot load a changed file of keys, tokens, networks or services and keeps using the old content.
- name: nginx
  interval: 1m
  series:
    edge_nginx_up{pod="edge-0"}: 1x10 0x40 1x400
    edge_nginx_up{pod="edge-1"}: 1x50 1x400
    edge_nginx_log_skipped_bytes_total{pod="edge-0"}: 0x5 70000+90000x45 4120000x400
    edge_nginx_log_skipped_bytes_total{pod="edge-1"}: 0x5 70000x45 70000x400
    edge_nginx_disk_full{pod="edge-0"}: 0x10 1x40 0x400
    edge_nginx_disk_full{pod="edge-1"}: 0x50 0x400
    edge_nginx_purge_errors_total{pod="edge-0"}: 0x10 2x40 2x400
    edge_nginx_purge_errors_total{pod="edge-1"}: 2x50 2x400
  alerts:
    EdgeNginxDown 10 13 100:
      warning pod=edge-0: nginx in edge-0 does not answer; no viewers are sent to this node.
    EdgeNginxLogLost 10 30 100:
      warning pod=edge-0: edge-0 misses lines of the nginx access log and reports too little load and popularity.
    EdgeNginxDiskFull 12 20 100:
      warning pod=edge-0: The cache volume of edge-0 is almost full; nginx stores nothing more.
    EdgeNginxPurgeFails 10 13 100:
      critical pod=edge-0: edge-0 cannot purge some files from the nginx cache; viewers may still get purged content.
- name: a CDN that fails for all nodes, and one for a single node; a short failure does not count
  interval: 1m
  series:
    edge_cdn_up{cdn="a"}: 1x10 0x10 1x20
    edge_cdn_up{pod="edge-0",cdn="b"}: 1x10 0x10 1x20
    edge_cdn_up{pod="edge-1",cdn="b"}: 1x40
    edge_cdn_up{cdn="c"}: 1x13 0x1 1x25
  alerts:
    EdgeCdnDown 12 15 25:
      warning cdn=a: 2 nodes send no viewers to the CDN a because its health checks fail.
      warning cdn=b: 1 nodes send no viewers to the CDN b because its health checks fail.
- name: purges that other CDNs do not carry out; old failures do not count
  interval: 1m
  series:
    edge_cdn_purges_total{cdn="a",outcome="done"}: 0+50x60
    edge_cdn_purges_total{pod="edge-0",cdn="a",outcome="failed"}: 0x10 1x50
    edge_cdn_purges_total{pod="edge-1",cdn="a",outcome="dropped"}: 0x10 9x50
    edge_cdn_purges_total{cdn="b",outcome="unsupported"}: 0x10 1x50
    edge_cdn_purges_total{cdn="c",outcome="failed"}: 3x60
  alerts:
    EdgeCdnPurgeFails 10 14 25:
      critical cdn=a outcome=failed: Purges were not carried out at the CDN a (failed); its viewers may still get purged content.
      critical cdn=a outcome=dropped: Purges were not carried out at the CDN a (dropped); its viewers may still get purged content.
      critical cdn=b outcome=unsupported: Purges were not carried out at the CDN b (unsupported); its viewers may still get purged content.
- name: purges that wait for another CDN; a busy one that keeps up does not count
  interval: 1m
  series:
    edge_cdn_purge_oldest_seconds{pod="edge-0",cdn="a"}: 0x10 60+60x10 0x20
    edge_cdn_purge_oldest_seconds{pod="edge-1",cdn="a"}: '0x40'
    edge_cdn_purge_oldest_seconds{cdn="b"}: 20x40
  alerts:
    EdgeCdnPurgesWait 13 15 25:
      warning cdn=a: A purge has waited 5m 0s for the CDN a.
- name: a state file that cannot be written
  interval: 1m
  series:
    edge_state_stored{pod="edge-0"}: 1x10 0x10 1x20
    edge_state_stored{pod="edge-1"}: 1x40
  alerts:
    EdgeStateNotStored 12 15 25:
      warning pod=edge-0: edge-0 cannot write its state file; it keeps new purges and settings in memory only.
- name: a volume on which nothing can be created
  interval: 1m
  series:
    edge_nginx_revocation_errors_total{pod="edge-0"}: 0x10 60+60x9 600x20
    edge_access_log_lines_total{pod="edge-0",outcome="error"}: 0x10 60+60x9 600x20
    edge_access_log_lines_total{outcome="written"}: 0+100x40
  alerts:
    EdgeRevocationFails 9 15 30:
      critical pod=edge-0: edge-0 cannot tell nginx of revocations; revoked viewers may still be served.
    EdgeAccessLogDrops 9 15 30:
      warning pod=edge-0 outcome=error: edge-0 drops lines of its access log (error).
- name: slow propagation
  series:
    edge_gossip_propagation_seconds_bucket{pod="edge-0",class="regular",le="0.5"}: 0+100x40 4000x60 4000+100x200
    edge_gossip_propagation_seconds_bucket{pod="edge-0",class="regular",le="2.5"}: 0+100x40 4000x60 4000+100x200
    edge_gossip_propagation_seconds_bucket{pod="edge-0",class="regular",le="5.0"}: 0+100x40 4000+100x60 10000+100x200
    edge_gossip_propagation_seconds_bucket{pod="edge-0",class="regular",le="+Inf"}: 0+100x40 4000+100x60 10000+100x200
    edge_gossip_propagation_seconds_bucket{pod="edge-0",class="urgent",le="0.5"}: '0x302'
    edge_gossip_propagation_seconds_bucket{pod="edge-0",class="urgent",le="+Inf"}: '0x302'
  alerts:
    EdgePropagationSlow 10 24 45:
      warning class=regular: 5% of the regular gossip messages are more than 4.875s old when they arrive.
- name: a wrong clock
  series:
    edge_clock_ahead_seconds{pod="edge-0"}: 0.01x20 -30x60 0.01x100
    edge_clock_ahead_seconds{pod="edge-1"}: 0.3x180
  alerts:
    EdgeClockWrong 9 15 30:
      warning pod=edge-0: The clock of edge-0 differs from the cluster by 30s.
- name: more gossip than the rate limit
  series:
    edge_gossip_limited_total{pod="edge-0"}: 0x20 0+300x40 12000x100
    edge_gossip_limited_total{pod="edge-1"}: 0+2x160
  alerts:
    EdgeStormGuard 6 12 25:
      warning pod=edge-0: edge-0 receives more gossip than its rate limit and drops part of it.
- name: slow fills; deliberate waits do not count
  series:
    edge_cache_fill_seconds_bucket{pod="edge-0",outcome="origin",le="0.5"}: 0+30x40 1200x60 1200+30x200
    edge_cache_fill_seconds_bucket{pod="edge-0",outcome="origin",le="2.5"}: 0+30x40 1200x60 1200+30x200
    edge_cache_fill_seconds_bucket{pod="edge-0",outcome="origin",le="5.0"}: 0+30x40 1200+30x60 3000+30x200
    edge_cache_fill_seconds_bucket{pod="edge-0",outcome="origin",le="+Inf"}: 0+30x40 1200+30x60 3000+30x200
    edge_cache_fill_seconds_bucket{pod="edge-0",outcome="waited",le="2.5"}: '0x302'
    edge_cache_fill_seconds_bucket{pod="edge-0",outcome="waited",le="+Inf"}: 0+900x302
  alerts:
    EdgeFillsSlow 10 24 45:
      warning: 5% of the cache fills from the origin take more than 4.875s.
- name: a low cache hit rate
  series:
    edge_requests_total{pod="edge-0"}: 0+15000x300
    edge_origin_requests_total{pod="edge-0",origin="http://a"}: 0+150x40 6000+9000x60 546000+150x200
    edge_requests_total{namespace="small",pod="edge-0"}: 0+150x300
  alerts:
    EdgeOriginNotSpared 10 24 45:
      warning: 60% of the requests reach the origin; the cache hit rate is too low.
- name: a small cluster in which each request reaches the origin
  series:
    edge_requests_total{pod="edge-0"}: 0+3000x300
    edge_origin_requests_total{pod="edge-0",origin="http://a"}: 0+3000x300
  alerts:
    EdgeOriginNotSpared 45: {}
- name: no capacity left
  series:
    edge_cluster_viewers: 1400x20 1800x60 1200x100
    edge_cluster_capacity_viewers: 2000x180
    edge_admission_refused_total{pod="edge-0",reason="full"}: 0x20 1+2x60 121x100
    edge_admission_refused_total{pod="edge-1",reason="capped"}: 0+9x180
  alerts:
    EdgeNearCapacity 9 15 35:
      warning: The nodes use 90% of their current capacity.
    EdgeViewersRefused 5 15 35:
      warning: New viewers are rejected because no node has capacity left.
- name: a scheduled event that is larger than the cluster, until nodes are added
  series:
    edge_schedule_needed_streams: 0x20 1500x160
    edge_schedule_capacity_streams: 1000x80 2000x100
  alerts:
    EdgeScheduleLacksRoom 9 15 30:
      warning: Scheduled events need capacity for 1.5k viewers, and the live nodes have less.
- name: players with an empty buffer; three of them in a small town do not count
  series:
    edge_quality_stall_ratio{pod="edge-0",zone="pune",isp=""}: 0.01x20 0.12x60 0.01x100
    edge_quality_stall_ratio{pod="edge-0",zone="pune",isp="jio"}: 0.4x180
    edge_quality_sessions{pod="edge-0",zone="pune",isp=""}: 9000x180
    edge_quality_stall_ratio{pod="edge-0",zone="leh",isp=""}: 0.5x180
    edge_quality_sessions{pod="edge-0",zone="leh",isp=""}: 3x180
  alerts:
    EdgePlaybackStalls 7 15 35:
      warning zone=pune: 12% of the requests in zone pune come from players with an empty buffer.
- name: a full disk, and one that fails
  series:
    edge_cache_disk_full{pod="edge-0"}: 0x20 1x60 0x140
    edge_cache_disk_full{pod="edge-1"}: '0x220'
    edge_cache_disk_errors_total{pod="edge-1",reason="write"}: 0x20 1+1x60 61x140
    edge_cache_disk_full{pod="edge-2"}: '0x220'
    edge_cache_disk_errors_total{pod="edge-2",reason="write"}: 3x220
  alerts:
    EdgeCacheDisk 9 15 45:
      warning pod=edge-0: The disk cache of edge-0 is full or fails; new objects are stored in memory only.
      warning pod=edge-1: The disk cache of edge-1 is full or fails; new objects are stored in memory only.
- name: invalid tokens
  series:
    edge_requests_total{pod="edge-0"}: 0+15000x300
    edge_signing_refused_total{pod="edge-0",reason="expired"}: 0+150x40 6000+5000x60 306000+150x200
  alerts:
    EdgeTokensRefused 10 24 45:
      warning: 25% of the requests are rejected because they have no valid token.
- name: a flood that is dropped before decryption
  series:
    edge_gossip_limited_total: '0x160'
    edge_gossip_dropped_total{pod="edge-0",reason="flood"}: 0x20 0+70000x40 2800000x100
    edge_gossip_dropped_total{pod="edge-1",reason="flood"}: '0x160'
  alerts:
    EdgeStormGuard 6 12 25:
      warning pod=edge-0: edge-0 receives more gossip than its rate limit and drops part of it.
- name: a key rotation that does not finish; one that finishes in time does not count
  interval: 1m
  series:
    edge_keys_waiting{pod="edge-0"}: 0x10 1x60 0x60
    edge_keys_waiting{pod="edge-1"}: 0x10 1x20 0x100
  alerts:
    EdgeKeysWait 35 50 90:
      warning pod=edge-0: 'edge-0 cannot finish a key rotation: a member lacks the new key or still needs the old one.'
- name: a quarantined node, and one that others distrust; one of them does not count
  series:
    edge_trust_quarantined: 0x40 1x40 0x100
    edge_trust_doubters{pod="edge-0"}: 0x40 1x40 0x100
    edge_trust_doubters{pod="edge-2"}: 0x40 2x40 0x100
  alerts:
    EdgeMemberNotBelieved 9 16 30:
      warning: 1 members are quarantined because their reports are wrong; they get no viewers.
    EdgeNodeDoubted 9 16 30:
      warning pod=edge-2: 2 members distrust the reports of edge-2.
- name: refused requests at the admin port, and a certificate of that port
  series:
    edge_admin_refused_total{pod="edge-0",reason="token"}: 0x40 0+30x80 2400x100
    edge_admin_refused_total{pod="edge-1",reason="role"}: 0x60 0+1x160
    edge_admin_certificate_expiry_timestamp_seconds{pod="edge-1"}: 606000x220
    edge_tls_certificate_expiry_timestamp_seconds{pod="edge-1"}: 9000000x220
  alerts:
    EdgeAdminRefused 10 28 50:
      warning pod=edge-0: The admin port of edge-0 refuses 2 requests and connections per second.
    EdgeCertificateExpires 15 45:
      warning: A certificate of a zone address or of a node expires in 6d 23h 35m 0s.
- name: a normal match
  series:
    up: 1x360
    edge_node_info{zone="pune"}: 1x360
    edge_viewers{zone="pune"}: 200x40 200+75x80 6275x240
    edge_viewers_troubled{zone="pune",reason="late"}: 0x40 2x40 40x279
    edge_viewers_refused{reason="token_expired"}: 0x40 3x40 60x279
    edge_viewers_unreachable{member="edge-2",zone="pune"}: _x112 6000 stale
    edge_members{status="alive"}: 2x360
    edge_members{status="unreachable"}: '0x360'
    edge_partition_lost: '0x360'
    edge_dns_answering: 0 1x360
    edge_monsoon_level: 0x100 1x4 0x254
    edge_event_loop_lag_seconds: 0.002x100 0.15x8 0.004x250
    edge_unroutable_total: '0x360'
    edge_cluster_viewers: 400x40 400+150x80 12550x240
    edge_cluster_capacity_viewers: 20000x360
    edge_viewers_silent{zone="pune"}: '0x360'
    edge_requests_total: 0+4000x40 160000+30000x320
    edge_origin_requests_total{origin="http://a"}: 0+60x360
    edge_origin_up{origin="http://a"}: 1x360
    edge_stream_stuck_seconds{service_name="-",origin="http://a",reason="frozen"}: _x100 4 stale
    edge_stream_moved{service_name="-",origin="http://b"}: _x101 1x3 stale
    edge_cache_fills_total: 0+60x360
    edge_cache_fill_errors_total{reason="timeout"}: 0x120 1x100 2x140
    edge_cache_fill_seconds_bucket{outcome="origin",le="0.5"}: 0+58x360
    edge_cache_fill_seconds_bucket{outcome="origin",le="2.5"}: 0+60x360
    edge_cache_fill_seconds_bucket{outcome="origin",le="+Inf"}: 0+60x360
    edge_gossip_propagation_seconds_bucket{class="regular",le="0.1"}: 0+60x360
    edge_gossip_propagation_seconds_bucket{class="regular",le="0.5"}: 0+148x360
    edge_gossip_propagation_seconds_bucket{class="regular",le="2.5"}: 0+150x360
    edge_gossip_propagation_seconds_bucket{class="regular",le="+Inf"}: 0+150x360
    edge_gossip_propagation_seconds_bucket{class="urgent",le="0.1"}: 0x100 1x10 6x250
    edge_gossip_propagation_seconds_bucket{class="urgent",le="0.5"}: 0x100 1x10 7x250
    edge_gossip_propagation_seconds_bucket{class="urgent",le="+Inf"}: 0x100 1x10 7x250
    edge_clock_ahead_seconds: 0.02x360
    edge_gossip_limited_total: 0x120 12x240
    edge_gossip_dropped_total{reason="authentication"}: 0+1x360
    edge_gossip_dropped_total{reason="replay"}: 0+20x360
    edge_seed_lookup_failures_total: '0x360'
    edge_admission_refused_total{reason="full"}: '0x360'
    edge_admission_refused_total{reason="capped"}: 0x150 40x210
    edge_schedule_needed_streams: 12000x360
    edge_schedule_capacity_streams: 18000x360
    edge_quality_stall_ratio{zone="pune",isp=""}: 0.01x120 0.08x8 0.012x230
    edge_quality_sessions{zone="pune",isp=""}: 9000x360
    edge_cache_disk_full: '0x360'
    edge_cache_disk_errors_total{reason="write"}: '0x360'
    edge_signing_refused_total{reason="expired"}: 0+300x360
    edge_file_rejected{content="services"}: 0x110 1x1 0x247
    edge_tls_certificate_expiry_timestamp_seconds: 7776000x360
    edge_zone_addresses_dead{zone="pune"}: '0x360'
    edge_nginx_up: 1x360
    edge_nginx_log_skipped_bytes_total: 0x120 500x240
    edge_nginx_log_lost_lines_total: '0x360'
    edge_nginx_disk_full: '0x360'
    edge_nginx_purge_errors_total: '0x360'
    edge_nginx_revocation_errors_total: '0x360'
    edge_access_log_lines_total{outcome="written"}: 0+9000x360
    edge_cdn_up{cdn="a"}: 1x108 0x4 1x246
    edge_cdn_purges_total{cdn="a",outcome="done"}: 0+5x360
    edge_cdn_purges_total{cdn="a",outcome="failed"}: '0x360'
    edge_cdn_purge_oldest_seconds{cdn="a"}: 0x105 15+15x5 0x250
    edge_state_stored: 1x110 0x1 1x247
    edge_gossip_dropped_total{reason="flood"}: 0x120 40x240
    edge_keys_waiting: 0x60 1x8 0x292
    edge_trust_quarantined: '0x360'
    edge_trust_doubters: 0x100 1x20 0x240
    edge_admin_refused_total{reason="token"}: 0x100 3x260
    edge_keys_command_failures_total: '0x360'
    edge_admin_certificate_expiry_timestamp_seconds: 7776000x360
  silent: [12, 28, 34, 85]
