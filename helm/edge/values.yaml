# These comments are the documentation of the values; `make chart ARGS=--write` copies them into REFERENCE.md.
# `edge run --help` explains the settings below `config`.

# -- Values that a parent chart shares with all of its subcharts.
global:
  # -- Registry for all images. Overrides the `registry` of each.
  imageRegistry: ""
  # -- Names of pull secrets, added to `imagePullSecrets`.
  imagePullSecrets: []

# -- The name that viewers use, such as live.example.com. The chart then creates an Ingress with proxies, unless `httpRoute` or
# `service.type` names another way in. Write it as a URL if the port is unusual, or if TLS ends before the cluster.
domain: ""
# -- Secret with the certificate for the domain and the zones' hosts. It goes to the Ingress; without a controller, to the pods.
# Default: no TLS.
certificate: ""
# -- Cities or sites, as a map from the name to [its fields](#zones). Each gets its own pods and address. Default: one pool of pods.
zones: {}
# -- Number of pods, in each zone that has no `nodes`. Ignored if `autoscaling.enabled` is true.
replicas: 3

# -- Name to use in place of the chart's name, in object names and labels.
nameOverride: ""
# -- Full name of the objects, in place of one made from the release and the chart.
fullnameOverride: ""
# -- DNS domain of the cluster.
clusterDomain: cluster.local
# -- Address family of the pods, IPv4 or IPv6. In a dual-stack cluster: the first one, which nodes use for each other.
ipFamily: IPv4
# -- Cluster id. Nodes ignore messages from other clusters. Default: namespace/release.
clusterId: ""
# -- Text before the pods' names in the names of nodes. Names must be unique in a cluster of several releases, so give each
# release its own, such as `west-`.
nodeNamePrefix: ""
# -- Labels for all objects.
commonLabels: {}
# -- Annotations for all objects.
commonAnnotations: {}

image:
  # -- Registry.
  registry: localhost
  # -- Name of the image.
  repository: edge
  # -- Tag. Default: the chart's appVersion.
  tag: ""
  # -- Digest, `sha256:…`. Overrides the tag.
  digest: ""
  # -- Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
# -- Names of pull secrets.
imagePullSecrets: []

origin:
  # -- URL of the origin, `http(s)://host:port`. Default: the demo origin if it is enabled, else none.
  url: ""
  # -- Several origins with the same content, in place of `url`. Each has a `url`, and optionally a `priority` (default 1; the
  # lowest one with a healthy origin is used) and a `weight` (default 1; its share among origins of the same priority).
  # With `bucket`, it is a private S3 bucket of that name. `config.origin` has the settings of the health checks.
  servers: []

# -- Services with hosts, paths, origins and rules of their own, each with the fields of `[[services]]`. Changes apply
# within two minutes and restart nothing.
services: []
# -- More services, as a map from the name to the other fields. Helm merges maps of several values files, but replaces lists.
servicesByName: {}
# -- Other CDNs, to which pods redirect viewers, for example when they are full; with the fields of `[[cdns]]`.
# Changes apply as for `services`.
cdns: []

gossip:
  # -- Secret with the encryption keys: one base64 key of 32 bytes per line. The first one encrypts, all of them decrypt.
  # Default: the chart creates a Secret with one key. Upgrades keep it, and it stays when you uninstall the release.
  existingSecret: ""
  # -- Key in the Secret that has the encryption keys.
  secretKey: keys
  # -- UDP port.
  port: 7700
  # -- More seeds, `host:port`, in addition to the chart's headless Service.
  extraSeeds: []
  # -- Address of a pod for members in other networks, `host:port`, if they cannot reach the pod's own. Can contain {pod},
  # {ordinal}, {namespace}, {node} and {hostIP}; a name must resolve when the pod starts. Nearby pods use their own addresses.
  # Default with `hostPort`: {hostIP} and that port.
  advertise: ""
  # -- UDP port on the pod's node for `advertise`. Not allowed at the restricted Pod Security level. 0: none.
  hostPort: 0
  # A Service for each pod for `advertise`, called <pod>-gossip, up to the maximum number of pods.
  podService:
    # -- Create them.
    enabled: false
    # -- LoadBalancer or NodePort.
    type: LoadBalancer
    # -- Port. 0: the port in `advertise`.
    port: 0
    # -- NodePort of the first pod; the next pods get the next numbers. 0: Kubernetes chooses.
    nodePortBase: 0
    # -- Local saves a hop, but only the pod's own node then accepts datagrams. Cluster: every node does.
    externalTrafficPolicy: Local
    # -- Class of the load balancer.
    loadBalancerClass: ""
    # -- Annotations.
    annotations: {}
    # -- Annotate the Service with its host name for external-dns.
    externalDns: true
    # -- TTL of that DNS record, seconds.
    externalDnsTtl: 60
  # A second network, such as a satellite link. Purges and overrides cross a partition there.
  backup:
    # -- Interface of the pods on that network, such as `net1` of Multus. Default: no second network.
    interface: ""
    # -- UDP port.
    port: 7709
    # -- Address that other nodes send to, `host:port`, if it is not that of the interface. Can contain {pod}, {ordinal},
    # {namespace}, {node} and {hostIP}.
    advertise: ""

admin:
  # -- Secret with the bearer token for `/v1` on the admin port, at least 16 characters. Default: the chart creates one.
  existingSecret: ""
  # -- Key in the Secret that has the token.
  secretKey: token
  # -- Key in `existingSecret` that has more tokens, one per line: `role name token`. Roles are read, purge and operate.
  # Changes apply without a restart. Default: none.
  tokensKey: ""
  # -- TCP port.
  port: 7701
  # TLS on the admin port. Probes, Prometheus and other nodes then use it as well.
  tls:
    # -- Secret with the certificate for all pods. It should also cover `localhost`, for `edge` commands inside the pods. A
    # renewed certificate is loaded without a restart. Default: no TLS.
    secretName: ""
    # -- Key in the Secret that has the certificate chain.
    certKey: tls.crt
    # -- Key in the Secret that has the private key.
    keyKey: tls.key
    # -- Key in the Secret that has the CA certificates for verifying other nodes. Empty: the system's CAs.
    caKey: ca.crt
    # -- Host name in the certificate that nodes expect from each other, because it cannot cover their addresses.
    peerName: ""
    # -- Key in the Secret that has the CA certificates for verifying clients. `/v1` then requires a client certificate;
    # health checks and metrics do not. Default: no client certificates.
    clientCaKey: ""

public:
  # -- TCP port of the container.
  port: 7780
  # -- The zone address: the URL of the Ingress, Gateway or load balancer that leads to all pods of this release. Viewers
  # stay there, and no segment is redirected. Default, unless `advertise` is set: `domain`, else the first host of the Ingress.
  zoneUrl: ""
  # -- How viewers reach a single pod, without `zoneUrl`. `podIP`: by the pod's address. `template`: by a name for each pod,
  # with a Service for each. `hostPort`: by a port on the pod's node. Default: `podIP` if viewers are inside the cluster.
  advertise: ""
  # -- URL for `advertise: template`. Must contain {pod} or {ordinal}; can also contain {namespace}, {node} and {hostIP}.
  template: https://{pod}.edge.example.com
  hostPort:
    # -- Port on the node for `advertise: hostPort`. Not allowed at the restricted Pod Security level.
    port: 7780
    # -- URL for `advertise: hostPort`. Can contain {hostIP}, {node}, {pod} and {port}. Default: http://{hostIP}:{port}.
    template: ""
  # A Service for each pod, up to the maximum number of pods; only with `advertise: template`.
  podService:
    # -- Create a Service for each pod, with the pod's name.
    enabled: true
    # -- LoadBalancer, NodePort or ClusterIP.
    type: LoadBalancer
    # -- Port. 0: the port in the template's URL; behind an Ingress or a Gateway 80, or 443 with `public.tls`.
    port: 0
    # -- NodePort of the first pod; the next pods get the next numbers. 0: Kubernetes chooses.
    nodePortBase: 0
    # -- For LoadBalancer and NodePort. Local preserves the viewer's address and saves a hop.
    externalTrafficPolicy: Local
    # -- Class of the load balancer.
    loadBalancerClass: ""
    # -- Annotations.
    annotations: {}
    # -- Annotate the Service with its host name for external-dns.
    externalDns: true
    # -- TTL of that DNS record, seconds.
    externalDnsTtl: 60
  # TLS on the public port. An Ingress or load balancer in front must then connect to it with TLS.
  tls:
    # -- Secret with the certificate for all pods, for example from cert-manager. A renewed certificate is loaded without a
    # restart. Default: no TLS.
    secretName: ""
    # -- Key in the Secret that has the certificate chain.
    certKey: tls.crt
    # -- Key in the Secret that has the private key.
    keyKey: tls.key
    # -- Key in the Secret that has the CA certificates for verifying other nodes, such as ca.crt. Default: the system's CAs.
    caKey: ""
    # -- Host name in the certificate that nodes expect from each other. Set it if the pods' URLs have addresses in place of
    # names. Default: the host in each pod's URL.
    peerName: ""

# Routing by DNS: one name leads each viewer to a near release with room.
dns:
  # -- The domain that is delegated to the cluster, such as cdn.example.com. Default: `domain` if `servers` are set, else off.
  domain: ""
  # -- The IP addresses of `public.zoneUrl`, in a release without `zones`.
  zoneAddresses: []
  # -- The IP addresses of all name servers, in the same order in all releases. If set, the pods answer queries.
  servers: []
  # -- The name servers that lead to this release, by name (ns1, ns2 …). Each becomes a Service with a reserved address: give
  # `loadBalancerIP`, or your cloud's `annotations`, and perhaps `loadBalancerClass`.
  loadBalancers: {}
  # -- TXT, CNAME and CAA records, as lines of a zone file. A change restarts no pod.
  records: []
  # -- UDP and TCP port of the container. Helm 3 cannot change it in an existing Service (kubernetes#105610).
  port: 7753

nginx:
  # -- Run nginx in front of each node. nginx serves cache hits and forwards misses to the node. If false, the node serves
  # everything. Both containers must run as the same user.
  enabled: true
  image:
    # -- Registry.
    registry: docker.io
    # -- Name of the image: nginx 1.22 or newer that runs without root and has /bin/sh.
    repository: nginxinc/nginx-unprivileged
    # -- Tag.
    tag: 1.30-alpine
    # -- Digest, `sha256:…`. Overrides the tag.
    digest: ""
    # -- Always, IfNotPresent or Never.
    pullPolicy: IfNotPresent
  # -- TCP port on the pod's loopback interface where nginx forwards misses to the node.
  fillPort: 7781
  # -- TCP port on the pod's loopback interface for the status of nginx.
  statusPort: 7782
  resources:
    requests:
      # -- CPU. `auto`: 100m, and 330m for each 1,000 viewers of `config.node.capacity` after the first 1,000 (with
      # `public.tls` 640m; with an autoscaler by CPU 100m).
      cpu: auto
      # -- Memory, without the system's page cache for cached files. `auto`: 64Mi and 64Ki for each viewer, at least 128Mi.
      memory: auto
      # -- Disk.
      ephemeral-storage: 16Mi
    limits:
      # -- Memory. `auto`: twice the automatic request, at least 512Mi.
      memory: auto
      # -- Disk.
      ephemeral-storage: 64Mi

discovery:
  kubernetes:
    # -- Read seeds, zones and deleted pods from the EndpointSlices of the headless Service. If false, the pods have no
    # service-account token and no Role, find each other by DNS, and know only the zone in `config.node.zone`.
    enabled: true
    # -- Write [Kubernetes Events](#events) about partitions, lost zones, origins and monsoon mode.
    events: true
    # -- Read the zone from the label of the Kubernetes node. Creates a ClusterRole that can get nodes.
    nodeLabels: false
    # -- Keep scheduled events, origins, CDNs and overrides in the ConfigMap `<name>-orders`, so that they survive the loss of
    # all pods. Needs `enabled`.
    orders: true

# -- Settings of the program by section, as in its TOML file. `edge run --help` lists them. The chart sets names, addresses
# and files itself.
config:
  node:
    # -- Seconds that a terminating pod keeps serving, until no more viewers are sent to it.
    drain_s: 5
  gossip:
    # -- Seconds until a member that left or is unreachable is forgotten. The program's default is a day, so that nodes find
    # each other after a long partition. On Kubernetes the headless Service does that, so removed pods can be forgotten soon.
    keep_s: 600
  identity:
    # -- verify: pods sign their records and reject wrong signatures. require: they also reject unsigned records; use it
    # once all pods sign. off: no signatures.
    signatures: verify
    # -- Seconds that a crashed pod must have been unreachable before its replacement, which has a new key, can take its name.
    # A pod that shut down normally, or whose container restarted, can rejoin immediately.
    pin_s: 10
  log:
    # -- json or console.
    format: json

serviceAccount:
  # -- Create a service account.
  create: true
  # -- Name of the service account. Default: the full name, or `default` if `create` is false.
  name: ""
  # -- Annotations.
  annotations: {}
rbac:
  # -- Create and bind the Role for `discovery.kubernetes`, and run the hook that avoids conflicts with Helm 4.
  create: true

service:
  # -- Type of the client Service, which leads to all ready pods. With `zones`, each has such a Service.
  type: ClusterIP
  # -- Port. Without a controller, 80 stands for the port of `domain`.
  port: 80
  # -- NodePort, for NodePort and LoadBalancer. 0: Kubernetes chooses.
  nodePort: 0
  # -- Class of the load balancer.
  loadBalancerClass: ""
  # -- Address ranges that can reach the load balancer.
  loadBalancerSourceRanges: []
  # -- For NodePort and LoadBalancer: Cluster or Local.
  externalTrafficPolicy: Cluster
  # -- For the Services that viewers use: SingleStack, PreferDualStack or RequireDualStack. Default: that of the cluster.
  ipFamilyPolicy: ""
  # -- Address families of these Services. Default: those of the cluster.
  ipFamilies: []
  # -- Annotations.
  annotations: {}
headless:
  # -- Annotations of the headless Service.
  annotations: {}

ingress:
  # -- Create an Ingress. Default: if there is a `domain`, and no other way in.
  enabled: null
  # -- Ingress class. Default: that of the cluster.
  className: ""
  # -- Annotations.
  annotations: {}
  # -- Hosts beside those of `domain` and `zones`, each with `host` and optionally `paths` (`path`, `pathType`). If there is no
  # name at all: edge.example.com.
  hosts: []
  # -- TLS, as in an Ingress, for hosts that `certificate` does not cover.
  tls: []
  # -- Also add a host for each pod, that of `public.template`, so that the pods need no load balancers.
  pods: false
httpRoute:
  # -- Create a Gateway API HTTPRoute for the client Service.
  enabled: false
  # -- Annotations.
  annotations: {}
  # -- Gateways, as in an HTTPRoute.
  parentRefs: []
  # -- Host names beside those of `domain` and `zones`.
  hostnames: []
  # -- Time that the Gateway allows for a whole response, such as `1h`. `omit` leaves it to the Gateway. `auto`: 1h if the
  # cluster has Envoy Gateway, whose default is 15 s, and does not have GKE's Gateway, which refuses routes with a timeout.
  timeout: auto
  # -- Also create an HTTPRoute for each pod, with the host name in `public.template`.
  pods: false

# HAProxy on the machines of the controller. It sends no requests to pods that it cannot reach, and repeats those that fail.
proxy:
  # -- Run the proxies, if there is an Ingress or an HTTPRoute. These lead to them once there is a zone address.
  # Default: if there is a `domain`, unless TLS ends in the pods or the Ingress class is that of a cloud.
  enabled: null
  image:
    # -- Registry.
    registry: docker.io
    # -- Name of the image: HAProxy 2.6 or newer, with SIGUSR1 as its stop signal.
    repository: library/haproxy
    # -- Tag.
    tag: 3.0-alpine
    # -- Digest, `sha256:…`. Overrides the tag.
    digest: ""
    # -- Always, IfNotPresent or Never.
    pullPolicy: IfNotPresent
  # -- Machines that get a proxy. It must select all on which the controller can run. Default: all.
  nodeSelector: {}
  # -- Tolerations; use those of the controller.
  tolerations: []
  # -- Let a controller use only the proxy on its machine, even while that is not ready. Set it if your network plugin ignores
  # `PreferSameNode`, as Cilium does by default; `helm test` notices that. Always so before Kubernetes 1.34.
  localOnly: false
  # -- TCP port at which pods tell the proxies their weight, and that they drain.
  agentPort: 7783
  # -- Connections that one container accepts, if its limit of open files is twice as high. Each request in progress needs one,
  # and up to 48Ki of memory.
  maxConnections: 20000
  # -- Annotations of the proxies' Service, for example those that make your controller connect to its address.
  serviceAnnotations: {}
  # -- Annotations of the proxies' pods.
  podAnnotations: {}
  # -- Resources of each of a proxy's two containers. All media of a machine's controller passes through its proxy.
  resources:
    requests:
      cpu: 100m
      memory: 64Mi
      ephemeral-storage: 16Mi
    limits:
      memory: 1Gi
      ephemeral-storage: 64Mi

autoscaling:
  # -- Create an autoscaler, which then controls the number of pods.
  enabled: false
  # -- `cpu`: a HorizontalPodAutoscaler by the CPU usage of nginx and edge. `custom`: one by `custom.metrics`. `keda`: a
  # ScaledObject.
  type: cpu
  # -- Minimum number of pods, in each zone that has no `nodes`.
  minReplicas: 3
  # -- Maximum number of pods, in each zone. With `ingress.pods` or `httpRoute.pods`, so many have a route even without an autoscaler.
  maxReplicas: 12
  cpu:
    # -- Target for the average CPU usage of each container, percent of its request.
    targetUtilization: 70
  custom:
    # -- For `type: custom`: metrics as in a HorizontalPodAutoscaler v2.
    metrics: []
  keda:
    # -- For `type: keda`: URL of a Prometheus that scrapes the pods. Their number then follows the viewers, and the events of
    # `edge schedule`.
    prometheusUrl: ""
    # -- Target for viewers over the capacity that pods report, percent. Keep it at 70 or less, unless `config.node.capacity` is set.
    targetLoad: 70
    # -- Triggers as in a ScaledObject, in place of those by `prometheusUrl`.
    triggers: []
    # -- Seconds between two evaluations of the triggers.
    pollingInterval: 15
  # -- Seconds that demand must stay low before a pod is removed. Must exceed the longest possible suspicion.
  scaleDownStabilizationSeconds: 300
  # -- Seconds between the removal of two pods.
  scaleDownPeriodSeconds: 60
  # -- Seconds that demand must stay high before pods are added.
  scaleUpStabilizationSeconds: 0

podDisruptionBudget:
  # -- Create a PodDisruptionBudget for each zone that has more than one pod.
  enabled: true
  # -- Number of pods that can be evicted at the same time, in each zone.
  maxUnavailable: 1

networkPolicy:
  # -- Create a NetworkPolicy that allows only the traffic a node needs. The cluster's network plugin must support it.
  enabled: true
  # -- Sources that can reach the public port, as `from` in an ingress rule. Default: all.
  publicFrom: []
  # -- Labels of the namespaces that can scrape the admin port.
  scrapeNamespaceLabels:
    kubernetes.io/metadata.name: monitoring
  # -- More `from` entries for the admin port.
  adminFrom: []
  # -- DNS ports, for UDP and TCP.
  dnsPorts: [53]
  # -- Ports of the API server, for Kubernetes discovery.
  apiServerPorts: [443, 6443]
  # -- Allowed destinations for the origins, as `to` in an egress rule. Default: all, on the origins' ports.
  originTo: []
  # -- More ingress rules.
  extraIngress: []
  # -- More egress rules.
  extraEgress: []

cache:
  # -- Let the node cache objects on the volume as well as in memory. It uses up to 80% of the volume, or 25% with nginx,
  # which uses half of it.
  disk: false
  volume:
    # -- Size of the cache volume, mounted at /var/cache/edge. It also has the state file, of up to 64Mi. An emptyDir gets that
    # much more; a claim does not, so give it at least 512Mi.
    size: 1Gi
    # -- Medium of the emptyDir: Memory, or empty for the node's disk.
    medium: ""
  persistence:
    # -- Use a PersistentVolumeClaim for each pod in place of an emptyDir.
    enabled: false
    # -- Storage class. Default: that of the cluster.
    storageClass: ""
    # -- Access modes.
    accessModes: [ReadWriteOnce]
    # -- Annotations.
    annotations: {}
    # -- What happens to the claims when the StatefulSet is deleted: Delete or Retain.
    whenDeleted: Delete
    # -- What happens to the claims of pods that are removed by scaling down: Delete or Retain.
    whenScaled: Delete

resources:
  requests:
    # -- CPU. There is no limit by default, because throttled nodes are suspected of being dead. `auto`: 250m, and 15m for
    # each 1,000 viewers of `config.node.capacity` after the first 1,000 (without nginx 100m, up to one core).
    cpu: auto
    # -- Memory, for `config.cache.memory_bytes` (256 MiB) and the processes. `auto`: 512Mi for up to 1,000 viewers, 1Ki for
    # each further viewer (without nginx 64Ki), and 64Mi for each worker process after the first. Set it for a larger cache.
    memory: auto
    # -- Disk. `auto`: 256Mi, and the cache volume if it is larger than 1Gi and on the machine's disk.
    ephemeral-storage: auto
  limits:
    # -- Memory. `auto`: 256Mi more than the automatic request.
    memory: auto
    # -- Disk. The chart raises it if the cache volume needs more.
    ephemeral-storage: 2Gi

# -- Seconds between SIGTERM and SIGKILL. Must be long enough for `config.node.drain_s`; the chart checks it.
terminationGracePeriodSeconds: 30
# -- Seconds that a pod must be ready before a rolling update continues. Default: longer than any suspicion can last.
minReadySeconds: null
# -- Number of old revisions to keep.
revisionHistoryLimit: 5
# -- Update strategy of the StatefulSet.
updateStrategy:
  type: RollingUpdate

# Probes check only the pod's own process. If they checked other nodes, one failure could take down all pods.
probes:
  # -- Startup probe. Succeeds when the pod has joined the cluster or is its first member.
  startup:
    periodSeconds: 1
    timeoutSeconds: 2
    failureThreshold: 60
  # -- Readiness probe. Fails while the pod drains.
  readiness:
    periodSeconds: 2
    timeoutSeconds: 2
    failureThreshold: 2
  # -- Liveness probe. Checks that the event loop responds. A container that does not respond cannot shut down either, so its
  # `terminationGracePeriodSeconds` is 5 by default.
  liveness:
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 3

# -- Security context of the pods. Set a user or group to null to let the platform choose it (OpenShift).
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
# -- Security context of all containers.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  runAsNonRoot: true
  capabilities:
    drop: [ALL]
  seccompProfile:
    type: RuntimeDefault

# -- Use the network of the Kubernetes node. Each node can then run only one pod. Not allowed at the restricted Pod Security
# level.
hostNetwork: false
# -- Give the pods' TCP a larger initial window and BBR, if viewers connect to the pods directly. Adds an init container that runs
# as root with NET_ADMIN, which the Pod Security levels baseline and restricted forbid. With hostNetwork, it changes the machine's routes.
tuneTcp: false
# -- DNS policy. Default: ClusterFirst, or ClusterFirstWithHostNet with `hostNetwork`.
dnsPolicy: ""
# -- DNS options.
dnsConfig: {}
# -- Priority class.
priorityClassName: ""
# -- Scheduler.
schedulerName: ""
# -- Node selector.
nodeSelector: {}
# -- Tolerations.
tolerations: []
# -- Affinity.
affinity: {}
topologySpread:
  # -- Spread the pods evenly over zones and hosts.
  enabled: true
  # -- Maximum difference in the number of pods between two zones or hosts.
  maxSkew: 1
  # -- ScheduleAnyway or DoNotSchedule.
  whenUnsatisfiable: ScheduleAnyway
# -- Custom constraints in place of `topologySpread`.
topologySpreadConstraints: []
# -- Annotations of the pods.
podAnnotations: {}
# -- Labels of the pods.
podLabels: {}
# -- Entries for /etc/hosts, also in the pods of `helm test`.
hostAliases: []

# -- Environment variables of the edge container. EDGE_* variables override `config`.
extraEnv: []
# -- Environment variables from ConfigMaps and Secrets.
extraEnvFrom: []
# -- Volumes with files that settings name, as a map from a name to a source such as `{secret: {secretName: keys}}`. The edge
# container has each at /etc/edge/mounts/<name>, read-only.
mounts: {}
# -- Additional volumes.
extraVolumes: []
# -- Additional volume mounts of the edge container.
extraVolumeMounts: []
# -- Additional init containers.
initContainers: []
# -- Sidecar containers.
extraContainers: []
# -- Additional objects, each a map or a string that is rendered as a template.
extraManifests: []

monitoring:
  # -- Secret whose key `token` has a token of the admin port, in the namespace of the monitor. Without a token, metrics name no
  # streams. Default: the chart derives one that opens nothing else, if it can read the admin token.
  existingSecret: ""
  serviceMonitor:
    # -- Create a ServiceMonitor. Needs the Prometheus operator.
    enabled: false
    # -- Namespace. Default: that of the release.
    namespace: ""
    # -- Labels, for example those that Prometheus selects.
    labels: {}
    # -- Scrape interval.
    interval: 15s
    # -- Scrape timeout.
    scrapeTimeout: 10s
    # -- Relabelings of the target.
    relabelings: []
    # -- Relabelings of the metrics.
    metricRelabelings: []
  podMonitor:
    # -- Create a PodMonitor in place of a ServiceMonitor. Needs the Prometheus operator.
    enabled: false
    # -- Namespace. Default: that of the release.
    namespace: ""
    # -- Labels.
    labels: {}
    # -- Scrape interval.
    interval: 15s
    # -- Scrape timeout.
    scrapeTimeout: 10s
    # -- Relabelings of the target.
    relabelings: []
    # -- Relabelings of the metrics.
    metricRelabelings: []
  prometheusRule:
    # -- Create the alerts. Needs the Prometheus operator.
    enabled: false
    # -- Namespace. Default: that of the release.
    namespace: ""
    # -- Labels.
    labels: {}
    # -- Labels for all alerts.
    alertLabels: {}
    # -- URL of the runbook pages, for alerts and panels. `{alert}` is replaced by the name of the alert. Each node serves them at its admin port. The default opens with the `kubectl port-forward` for the live page.
    runbookUrl: http://127.0.0.1:7701/runbooks/{alert}
    # -- Additional rules.
    extraRules: []
  dashboards:
    # -- Create a ConfigMap for each dashboard, for Grafana's sidecar.
    enabled: false
    # -- Namespace. Default: that of the release.
    namespace: ""
    # -- Labels that the sidecar selects.
    labels:
      grafana_dashboard: "1"
    # -- Annotation for the name of the Grafana folder.
    folderAnnotation: grafana_folder
    # -- Name of the Grafana folder.
    folder: Edge

# A live stream, viewers and Grafana for trying the chart. Not for production.
demo:
  origin:
    # -- Run an origin with a live HLS stream at /live/main.m3u8, and use it.
    enabled: false
    # -- TCP port.
    port: 7790
    # -- Resources.
    resources:
      requests:
        cpu: 50m
        memory: 128Mi
        ephemeral-storage: 16Mi
      limits:
        memory: 256Mi
        ephemeral-storage: 64Mi
  viewers:
    # -- Number of simulated viewers. They start at the client Service and fetch playlists and segments.
    count: 0
    # -- Resources.
    resources:
      requests:
        cpu: 50m
        memory: 128Mi
        ephemeral-storage: 16Mi
      limits:
        memory: 512Mi
        ephemeral-storage: 64Mi
  monitoring:
    # -- Run Prometheus with the alerts, and Grafana with the dashboards. They need no operator, ask for no password, and
    # lose their data with their pods.
    enabled: false
    prometheus:
      image:
        # -- Registry.
        registry: docker.io
        # -- Name of the image.
        repository: prom/prometheus
        # -- Tag.
        tag: v3.5.0
        # -- Digest, `sha256:…`. Overrides the tag.
        digest: ""
        # -- Always, IfNotPresent or Never.
        pullPolicy: IfNotPresent
    grafana:
      image:
        # -- Registry.
        registry: docker.io
        # -- Name of the image.
        repository: grafana/grafana
        # -- Tag.
        tag: 12.3.0
        # -- Digest, `sha256:…`. Overrides the tag.
        digest: ""
        # -- Always, IfNotPresent or Never.
        pullPolicy: IfNotPresent

tests:
  # -- Create the pods for `helm test`.
  enabled: true
  # -- Path to play in the routing test. With your own origin: one of your playlists, with a token if it needs one.
  path: /live/main.m3u8
  # -- Seconds until a test fails.
  timeoutSeconds: 60
  # -- Resources, also of the hook for Helm 4.
  resources:
    requests:
      cpu: 10m
      memory: 48Mi
      ephemeral-storage: 16Mi
    limits:
      memory: 128Mi
      ephemeral-storage: 64Mi
