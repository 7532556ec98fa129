# Values for `make try-kubernetes`, on kind or minikube: three cities, a live stream, Prometheus and Grafana.
domain: localhost:30080 # a forwarded port; browsers also find mumbai.localhost there
zones:
  mumbai: {nodes: 1}
  pune: {nodes: 1}
  delhi: {nodes: 1}
config:
  admission:
    kbps: 20000 # as if each city had a thin link, so that a hundred viewers are a peak
demo:
  origin: {enabled: true}
  monitoring: {enabled: true}
