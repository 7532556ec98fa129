# Values for `make try-kubernetes`, on kind or minikube: a live stream with viewers, Prometheus and Grafana.
demo:
  origin:
    enabled: true
  viewers:
    count: 60
  monitoring:
    enabled: true
config:
  node:
    capacity: 50 # so that these viewers are a visible load, which two pods can carry
public:
  # Players are redirected to these ports of your machine, which try_kubernetes.py forwards to the pods.
  advertise: template
  template: http://127.0.0.1:3000{ordinal}
  podService: # for the simulated viewers, who are inside the cluster
    type: ClusterIP
    externalDns: false
