# Three cities behind an Ingress, with an autoscaler for each.
origin:
  url: https://origin.example.com
domain: live.example.com
certificate: edge-tls
zones:
  mumbai: {nodes: 4, networks: [198.51.100.0/24 jio, "2001:db8::/32"]}
  pune: {host: pnq.live.example.com, config: {node: {region: west}}}
  delhi: {nodeSelector: {topology.kubernetes.io/zone: ap-south-1a}}
autoscaling:
  enabled: true
