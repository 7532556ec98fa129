# Generated from helm/edge with manifests/plain-values.yaml by `make chart ARGS=--write`. Do not edit.
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "node"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
data:
  edge.toml: |
    [gossip]
    keep_s = 600

    [identity]
    pin_s = 10
    signatures = "verify"

    [log]
    format = "json"

    [node]
    drain_s = 5
  services.toml: |
    # There are neither services nor other CDNs.
  nginx.sh: |
    #!/bin/sh
    # Runs nginx next to the node: nginx.sh CONF FOLDER [FILE...]
    # The chart and `edge nginx` use it.
    #
    # CONF    configuration written by `edge nginx-config`
    # FOLDER  folder shared with the node (nginx.folder)
    # FILE    certificates and keys; nginx reloads them when they change, and keeps the old ones if they are invalid
    #
    # While the node hangs, which it shows by a file that is older than HANG_AFTER_S seconds, nginx sends viewers to another node.
    # After SIGTERM nginx keeps serving for LEAVE_AFTER_S seconds while the node drains. Then it finishes running requests, for at
    # most CLOSE_S seconds. These files, and those that the node writes to FOLDER, are checked for changes every
    # LOOK_EVERY_S seconds. The node truncates the access logs; without a node, this script does so at LOG_MAX_BYTES.
    # It also tells the node how busy nginx is, and adapts CONF to the version and the modules of nginx.
    set -u
    conf=$1 folder=$2
    shift 2
    seen="" watch=""

    # For a subshell, which it replaces.
    sums() { exec cksum "$conf" "$folder/services.conf" "$folder/secrets.conf" "$folder/certificates.conf" "$folder/tickets.conf" "$folder/elsewhere.conf" "$@" 2>/dev/null; }

    # A sed script that adapts CONF to this nginx, by the comments at the end of lines (edge/nginx/modules.py).
    edits_for_build() {
      built=$(nginx -V 2>&1)
      for module in secure_link slice; do
        case $built in *"http_${module}_module"*) ;; *) echo "/ # needs $module\$/d" ;; esac
      done
      version=${built#*nginx version: */}
      case $version in
        1.25.[1-9]* | 1.2[6-9].* | 1.[3-9][0-9].* | [2-9].*) printf '%s\n' 's/^\( *\).*# since 1\.25\.1: /\1/' ;;
      esac
    }

    write_conf() {
      [ -z "$edits" ] || { sed "$edits" "$conf" >"$running.new" && mv "$running.new" "$running"; }
    }

    # Only commands of the shell itself, since this runs every second.
    write_processor_times() {
      quota="" period="" children=""
      read -r text _ </proc/uptime
      read -r quota </sys/fs/cgroup/cpu.max ||
        { read -r quota </sys/fs/cgroup/cpu/cpu.cfs_quota_us && read -r period </sys/fs/cgroup/cpu/cpu.cfs_period_us; }
      text="$text $quota $period"
      read -r children <"/proc/$nginx/task/$nginx/children"
      for pid in $children; do
        read -r times <"/proc/$pid/schedstat" && text="$text
    $pid $times"
      done
      echo "$text" >"$folder/processor"
    } 2>/dev/null

    check_node() {
      written=$(stat -c %Y "$folder/heartbeat" 2>/dev/null) || return
      silent=$(($(date +%s) - written))
      if [ "$silent" -le "${HANG_AFTER_S:-3}" ]; then
        [ ! -e "$folder/elsewhere.conf" ] || rm -f "$folder/elsewhere.conf"
      elif [ "$silent" -lt 600 ] && [ ! -e "$folder/elsewhere.conf" ] && [ -s "$folder/heartbeat" ]; then # the URL is not outdated
        echo "nginx.sh: the node hangs or has ended, sending viewers to $(cat "$folder/heartbeat")" >&2
        printf 'map "" $edge_elsewhere { default "%s"; }\n' "$(cat "$folder/heartbeat")" >"$folder/elsewhere.conf"
      fi
    }

    truncate_logs() {
      stat -c '%s %n' "$folder"/access*.log 2>/dev/null | while read -r size log; do
        if [ "$size" -gt "${LOG_MAX_BYTES:-134217728}" ]; then : >"$log"; fi
      done
    }

    # Each program that it starts takes a millisecond or two, which an autoscaler takes for the load of viewers.
    watch() {
      looks=0
      while sleep "${LOOK_EVERY_S:-1}"; do
        check_node
        write_processor_times
        now=$(sums "$@")
        if [ "$now" != "$seen" ]; then
          echo "nginx.sh: files have changed, reloading nginx" >&2
          seen=$now
          write_conf
          kill -HUP "$nginx"
        fi
        looks=$(((looks + 1) % 5))
        [ "$looks" != 0 ] || truncate_logs
      done
    }

    leave() {
      trap '' TERM QUIT INT
      sleep "${LEAVE_AFTER_S:-0}"
      kill -QUIT "$nginx" 2>/dev/null
      { sleep "${CLOSE_S:-2}" && kill -TERM "$nginx" 2>/dev/null; } &
      limit=$!
      wait "$nginx"
      kill -KILL $watch "$limit" 2>/dev/null
      exit 0
    }

    mkdir -p "$folder" || exit 1
    # Purges may have been missed since a node last vouched for the cache. One that runs vouches again at once.
    rm -f "$folder/elsewhere.conf" "$folder"/flags/vouched-*
    seen=$(sums "$@") edits=$(edits_for_build) running=$conf
    [ -z "$edits" ] || running=$folder/running.conf
    write_conf || edits="" running=$conf # if the volume is full; every nginx with all modules can read CONF
    nginx -e stderr -p "$folder" -c "$running" &
    nginx=$!
    trap leave TERM QUIT INT # nginx images use QUIT as their stop signal
    trap '' HUP              # it would end this script, and leave nginx behind
    # nginx has inherited the sockets in NGINX. A copy here would keep a port open after nginx has closed it.
    for descriptor in 3 4 5 6 7 8 9; do
      case ";${NGINX:-}" in *";$descriptor;"*) eval "exec $descriptor<&-" ;; esac
    done
    watch "$@" &
    watch=$!
    wait "$nginx"
    status=$?
    kill -KILL "$watch" # a shell that has just started may lose SIGTERM
    echo "nginx.sh: nginx exited with status $status" >&2
    exit "$status"
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "node"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "edge"
      app.kubernetes.io/instance: "edge"
      app.kubernetes.io/component: "node"
  policyTypes: ["Ingress", "Egress"]
  ingress:
    # Gossip and synchronisation between the nodes.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "edge"
              app.kubernetes.io/instance: "edge"
              app.kubernetes.io/component: "node"
      ports:
        - port: 7700
          protocol: UDP
        - port: 7701
          protocol: TCP
    # Viewers.
    - ports:
        - port: 7780
          protocol: TCP
    # Prometheus and `helm test`.
    - ports:
        - port: 7701
          protocol: TCP
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "edge"
              app.kubernetes.io/instance: "edge"
              app.kubernetes.io/component: "test"
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: "monitoring"
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "edge"
              app.kubernetes.io/instance: "edge"
              app.kubernetes.io/component: "node"
      ports:
        - port: 7700
          protocol: UDP
        - port: 7701
          protocol: TCP
        - port: 7780
          protocol: TCP
    # DNS.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    # The origin.
    - ports:
        - port: 7790
          protocol: TCP
    # The API server. Selectors cannot match its address.
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: "edge-orders"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "orders"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
# No `data`: the pods write operators' orders there, and an upgrade or a rollback must leave them alone.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "node"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "node"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
rules:
  # Seeds, zones, and deleted pods, which are then known to be dead.
  - apiGroups: ["discovery.k8s.io"]
    resources: ["endpointslices"]
    verbs: ["get", "list", "watch"]
  # Events about a pod's own state.
  - apiGroups: [""]
    resources: ["events"]
    verbs: ["create"]
  # Scheduled events, origins, CDNs and overrides.
  - apiGroups: [""]
    resources: ["configmaps"]
    resourceNames: ["edge-orders"]
    verbs: ["get", "update"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "node"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: "edge"
subjects:
  - kind: ServiceAccount
    name: "edge"
    namespace: "edge"
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "node"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  maxUnavailable: 1
  # A pod that never becomes ready must not block the draining of a machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "edge"
      app.kubernetes.io/instance: "edge"
      app.kubernetes.io/component: "node"
---
# For gossip, seeds, synchronisation and monitoring: the addresses of all pods, including those that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: "edge-headless"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "headless"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/component: "node"
  ports:
    - name: udp-gossip
      port: 7700
      targetPort: udp-gossip
      protocol: UDP
    - name: http-admin
      port: 7701
      targetPort: http-admin
      protocol: TCP
      appProtocol: http
---
# For viewers: all their requests with a zone address, else their playlists. Ready pods only.
apiVersion: v1
kind: Service
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "public"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/component: "node"
  ports:
    - name: http-public
      port: 80
      targetPort: http-public
      protocol: TCP
      appProtocol: http
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "edge"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "node"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  serviceName: "edge-headless"
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 8
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: "edge"
      app.kubernetes.io/instance: "edge"
      app.kubernetes.io/component: "node"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: "node"
        app.kubernetes.io/instance: "edge"
        app.kubernetes.io/name: "edge"
        app.kubernetes.io/part-of: "edge"
      annotations:
        kubectl.kubernetes.io/default-container: edge
        # Changed settings restart the pods, one after another.
        checksum/config: 2bedcf11b6426da3b9d0e8802c1cd679482b4003365c595d6efafa6b6a4fa8a6
    spec:
      dnsPolicy: ClusterFirst
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "edge"
              app.kubernetes.io/instance: "edge"
              app.kubernetes.io/component: "node"
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "edge"
              app.kubernetes.io/instance: "edge"
              app.kubernetes.io/component: "node"
      terminationGracePeriodSeconds: 30
      serviceAccountName: "edge"
      # If discovery needs the token, only the edge container mounts it.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: nginx-config
          image: "localhost/edge:0.6.0"
          imagePullPolicy: IfNotPresent
          args: ["nginx-config", "--config", "/etc/edge/config/edge.toml", "--to", "/etc/edge/nginx/nginx.conf"]
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: EDGE_HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: EDGE_KUBERNETES_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: EDGE_KUBERNETES_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: EDGE_POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: EDGE_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: EDGE_POD_ORDINAL
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: EDGE_NODE_NAME
              value: "$(EDGE_POD_NAME)"
            - name: EDGE_NODE_CLUSTER
              value: "$(EDGE_KUBERNETES_NAMESPACE)/edge"
            # The pod's own address, so that a pod with several addresses sends from the advertised one. Brackets work for IPv4 and IPv6.
            - name: EDGE_GOSSIP_BIND
              value: "[$(EDGE_POD_IP)]:7700"
            - name: EDGE_GOSSIP_SEEDS
              value: "edge-headless.$(EDGE_KUBERNETES_NAMESPACE).svc.cluster.local:7700"
            - name: EDGE_GOSSIP_KEYS_FILE
              value: "/etc/edge/keys/keys"
            # On a volume in memory that lasts as long as the pod: a restarted container keeps its identity.
            - name: EDGE_IDENTITY_FILE
              value: /var/lib/edge/identity.pem
            # All addresses, so that `kubectl port-forward` works.
            - name: EDGE_PUBLIC_BIND
              value: "0.0.0.0:7780"
            - name: EDGE_PUBLIC_ADVERTISE
              value: "http://$(EDGE_POD_IP):7780"
            - name: EDGE_ADMIN_BIND
              value: "0.0.0.0:7701"
            - name: EDGE_ADMIN_ADVERTISE
              value: "http://$(EDGE_POD_IP):7701"
            - name: EDGE_ADMIN_TOKEN_FILE
              value: "/etc/edge/admin/token"
            # For `edge` commands in this container.
            - name: EDGE_ADMIN
              value: "http://localhost:7701"
            - name: EDGE_CACHE_ORIGIN
              value: "http://edge-origin:7790"
            # Always set, so that the first service restarts no pod either.
            - name: EDGE_CACHE_SERVICES_FILE
              value: /etc/edge/config/services.toml
            - name: EDGE_CACHE_BACKEND
              value: nginx
            - name: EDGE_NGINX_FOLDER
              value: /var/cache/edge/nginx
            # Half of the volume: nginx exceeds its limit for some seconds, and the access log is on the same volume.
            - name: EDGE_NGINX_MAX_BYTES
              value: "536870912"
            - name: EDGE_NGINX_BIND
              value: "127.0.0.1:7781"
            - name: EDGE_NGINX_STATUS_BIND
              value: "127.0.0.1:7782"
            - name: EDGE_KUBERNETES_DISCOVERY
              value: "true"
            - name: EDGE_KUBERNETES_SERVICE
              value: "edge-headless"
            - name: EDGE_KUBERNETES_POD
              value: $(EDGE_POD_NAME)
            - name: EDGE_KUBERNETES_EVENTS
              value: "true"
            - name: EDGE_KUBERNETES_ORDERS_CONFIG_MAP
              value: "edge-orders"
          # Those of nginx, because the command sizes nginx by the limits of its own container.
          resources:
            limits:
              ephemeral-storage: 64Mi
              memory: 512Mi
            requests:
              cpu: 100m
              ephemeral-storage: 16Mi
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: config
              mountPath: /etc/edge/config
              readOnly: true
            - name: nginx
              mountPath: /etc/edge/nginx
      containers:
        - name: edge
          image: "localhost/edge:0.6.0"
          imagePullPolicy: IfNotPresent
          args: ["run", "--config", "/etc/edge/config/edge.toml"]
          # `kubectl describe` then shows why the node has not started.
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: EDGE_HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: EDGE_KUBERNETES_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: EDGE_KUBERNETES_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: EDGE_POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: EDGE_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: EDGE_POD_ORDINAL
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: EDGE_NODE_NAME
              value: "$(EDGE_POD_NAME)"
            - name: EDGE_NODE_CLUSTER
              value: "$(EDGE_KUBERNETES_NAMESPACE)/edge"
            # The pod's own address, so that a pod with several addresses sends from the advertised one. Brackets work for IPv4 and IPv6.
            - name: EDGE_GOSSIP_BIND
              value: "[$(EDGE_POD_IP)]:7700"
            - name: EDGE_GOSSIP_SEEDS
              value: "edge-headless.$(EDGE_KUBERNETES_NAMESPACE).svc.cluster.local:7700"
            - name: EDGE_GOSSIP_KEYS_FILE
              value: "/etc/edge/keys/keys"
            # On a volume in memory that lasts as long as the pod: a restarted container keeps its identity.
            - name: EDGE_IDENTITY_FILE
              value: /var/lib/edge/identity.pem
            # All addresses, so that `kubectl port-forward` works.
            - name: EDGE_PUBLIC_BIND
              value: "0.0.0.0:7780"
            - name: EDGE_PUBLIC_ADVERTISE
              value: "http://$(EDGE_POD_IP):7780"
            - name: EDGE_ADMIN_BIND
              value: "0.0.0.0:7701"
            - name: EDGE_ADMIN_ADVERTISE
              value: "http://$(EDGE_POD_IP):7701"
            - name: EDGE_ADMIN_TOKEN_FILE
              value: "/etc/edge/admin/token"
            # For `edge` commands in this container.
            - name: EDGE_ADMIN
              value: "http://localhost:7701"
            - name: EDGE_CACHE_ORIGIN
              value: "http://edge-origin:7790"
            # Always set, so that the first service restarts no pod either.
            - name: EDGE_CACHE_SERVICES_FILE
              value: /etc/edge/config/services.toml
            - name: EDGE_CACHE_BACKEND
              value: nginx
            - name: EDGE_NGINX_FOLDER
              value: /var/cache/edge/nginx
            # Half of the volume: nginx exceeds its limit for some seconds, and the access log is on the same volume.
            - name: EDGE_NGINX_MAX_BYTES
              value: "536870912"
            - name: EDGE_NGINX_BIND
              value: "127.0.0.1:7781"
            - name: EDGE_NGINX_STATUS_BIND
              value: "127.0.0.1:7782"
            - name: EDGE_KUBERNETES_DISCOVERY
              value: "true"
            - name: EDGE_KUBERNETES_SERVICE
              value: "edge-headless"
            - name: EDGE_KUBERNETES_POD
              value: $(EDGE_POD_NAME)
            - name: EDGE_KUBERNETES_EVENTS
              value: "true"
            - name: EDGE_KUBERNETES_ORDERS_CONFIG_MAP
              value: "edge-orders"
          ports:
            - name: udp-gossip
              containerPort: 7700
              protocol: UDP
            - name: http-admin
              containerPort: 7701
              protocol: TCP
          startupProbe:
            httpGet:
              path: /readyz
              port: http-admin
            failureThreshold: 60
            periodSeconds: 1
            timeoutSeconds: 2
          readinessProbe:
            httpGet:
              path: /readyz
              port: http-admin
            failureThreshold: 2
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http-admin
            failureThreshold: 3
            periodSeconds: 10
            terminationGracePeriodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              ephemeral-storage: 2Gi
              memory: 768Mi
            requests:
              cpu: 250m
              ephemeral-storage: 256Mi
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: config
              mountPath: /etc/edge/config
              readOnly: true
            # Whole directories, not subPath: Kubernetes updates only these in a running pod when the Secret changes.
            - name: keys
              mountPath: /etc/edge/keys
              readOnly: true
            - name: admin
              mountPath: /etc/edge/admin
              readOnly: true
            # The node's private key. No other container mounts it.
            - name: identity
              mountPath: /var/lib/edge
            - name: cache
              mountPath: /var/cache/edge
            - name: tmp
              mountPath: /tmp
            - name: api-token
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
        - name: nginx
          image: "docker.io/nginxinc/nginx-unprivileged:1.30-alpine"
          imagePullPolicy: IfNotPresent
          command: ["/bin/sh","/etc/edge/config/nginx.sh","/etc/edge/nginx/nginx.conf","/var/cache/edge/nginx"]
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            # nginx keeps serving while the node drains, and stops after the node has left the cluster.
            - name: LEAVE_AFTER_S
              value: "5.5"
            - name: CLOSE_S
              value: "5"
          ports:
            - name: http-public
              containerPort: 7780
              protocol: TCP
          livenessProbe:
            tcpSocket:
              port: http-public
            failureThreshold: 3
            periodSeconds: 10
            terminationGracePeriodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              ephemeral-storage: 64Mi
              memory: 512Mi
            requests:
              cpu: 100m
              ephemeral-storage: 16Mi
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: config
              mountPath: /etc/edge/config
              readOnly: true
            - name: nginx
              mountPath: /etc/edge/nginx
              readOnly: true
            - name: cache
              mountPath: /var/cache/edge
      volumes:
        - name: config
          configMap:
            name: "edge"
        - name: keys
          secret:
            secretName: "edge-keys"
            defaultMode: 0440
        - name: admin
          secret:
            secretName: "edge-admin"
            defaultMode: 0440
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
        - name: identity
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        - name: nginx
          emptyDir:
            sizeLimit: 1Mi
        - name: cache
          emptyDir:
            sizeLimit: 1152Mi
        # The service-account token, mounted manually so that only one container gets it.
        - name: api-token
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 3607
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef:
                        fieldPath: metadata.namespace
