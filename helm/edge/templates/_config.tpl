{{/* The TOML file. JSON is valid TOML for strings, numbers, booleans and lists of these. Defaults of the chart belong here and
not into variables, which would override those of the user. */}}
{{- define "edge.toml" -}}
{{- $config := deepCopy .Values.config -}}
{{- with include "edge.defaultProxies" . -}}
  {{- $_ := set $config "routing" (set ($config.routing | default dict) "trusted_proxies" (splitList "," .)) -}}
{{- end -}}
{{- range $section, $fields := $config }}
[{{ $section }}]
{{- range $name, $value := $fields }}
{{- if not (or (kindIs "map" $value) (kindIs "invalid" $value)) }}
{{ $name }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{- /* Tables come last, because all following fields would belong to them. */}}
{{- range $name, $value := $fields }}
{{- if kindIs "map" $value }}
[{{ $section }}.{{ $name }}]
{{- range $key, $text := $value }}
{{ toJson $key }} = {{ toString $text | toJson }}
{{- end }}
{{- end }}
{{- end }}
{{ end }}
{{- end -}}

{{/* An address as it is written in a URL: IPv6 in brackets. */}}
{{- define "edge.inUrl" -}}
{{- if eq .root.Values.ipFamily "IPv6" -}}[{{ .address }}]{{- else -}}{{ .address }}{{- end -}}
{{- end -}}

{{/* `yes` if pods sign their records, else empty. */}}
{{- define "edge.signs" -}}
{{- if ne (dig "identity" "signatures" "off" .Values.config) "off" -}}yes{{- end -}}
{{- end -}}

{{/* The default of `node.ready_delay_s`, for the proxy, load balancer or Ingress in front of a pod; else empty. */}}
{{- define "edge.defaultReadyDelay" -}}
{{- if or (eq .Values.public.advertise "template") (include "edge.hasProxy" .) -}}5{{- end -}}
{{- end -}}

{{/* URL scheme of the admin port. */}}
{{- define "edge.adminScheme" -}}
{{- ternary "https" "http" (ne .Values.admin.tls.secretName "") -}}
{{- end -}}

{{- define "edge.anyAddress" -}}
{{- if eq .Values.ipFamily "IPv6" -}}[::]{{- else -}}0.0.0.0{{- end -}}
{{- end -}}

{{/* Where viewers connect: all addresses, of both families if the Services have both. */}}
{{- define "edge.publicAddress" -}}
{{- $service := .Values.service -}}
{{- if or (hasSuffix "DualStack" $service.ipFamilyPolicy) (has "IPv6" $service.ipFamilies) -}}[::]{{- else -}}{{ include "edge.anyAddress" . }}{{- end -}}
{{- end -}}

{{/* URL scheme of the public port. */}}
{{- define "edge.scheme" -}}
{{- ternary "https" "http" (ne .Values.public.tls.secretName "") -}}
{{- end -}}

{{/* The URL at which viewers reach a pod. The kubelet replaces $(NAME). */}}
{{- define "edge.publicUrl" -}}
{{- $public := .Values.public -}}
{{- $podIP := include "edge.inUrl" (dict "root" . "address" "$(EDGE_POD_IP)") -}}
{{- $scheme := include "edge.scheme" . -}}
{{- $url := printf "%s://%s:%d" $scheme $podIP (int $public.port) -}}
{{- if eq $public.advertise "template" -}}
  {{- $url = $public.template -}}
{{- else if eq $public.advertise "hostPort" -}}
  {{- $url = $public.hostPort.template | default (printf "%s://{hostIP}:{port}" $scheme) | replace "{port}" (toString (int $public.hostPort.port)) -}}
{{- end -}}
{{ include "edge.ofPod" (dict "root" . "text" $url) | trimSuffix "/" }}
{{- end -}}

{{/* `text` with placeholders such as {ordinal}, for one pod. */}}
{{- define "edge.ofPod" -}}
{{- $hostIP := include "edge.inUrl" (dict "root" .root "address" "$(EDGE_HOST_IP)") -}}
{{- $text := .text | replace "{pod}" "$(EDGE_POD_NAME)" | replace "{ordinal}" "$(EDGE_POD_ORDINAL)" -}}
{{- $text = $text | replace "{namespace}" "$(EDGE_KUBERNETES_NAMESPACE)" | replace "{node}" "$(EDGE_KUBERNETES_NODE_NAME)" -}}
{{ $text | replace "{hostIP}" $hostIP }}
{{- end -}}

{{/* Environment variables with the identity and the addresses of a pod. `extraEnv` follows and can override them. */}}
{{- define "edge.env" -}}
{{- range $name, $path := dict
  "EDGE_POD_NAME" "metadata.name"
  "EDGE_KUBERNETES_NAMESPACE" "metadata.namespace"
  "EDGE_POD_IP" "status.podIP"
  "EDGE_POD_ORDINAL" "metadata.labels['apps.kubernetes.io/pod-index']"
  "EDGE_HOST_IP" "status.hostIP"
  "EDGE_KUBERNETES_NODE_NAME" "spec.nodeName"
}}
- name: {{ $name }}
  valueFrom:
    fieldRef:
      fieldPath: {{ $path }}
{{- end }}
{{- $podIP := include "edge.inUrl" (dict "root" . "address" "$(EDGE_POD_IP)") }}
{{- $seed := printf "%s.$(EDGE_KUBERNETES_NAMESPACE).svc.%s:%d" (include "edge.headless" .) .Values.clusterDomain (int .Values.gossip.port) }}
- name: EDGE_NODE_NAME
  value: {{ include "edge.nodeName" . | quote }}
- name: EDGE_NODE_CLUSTER
  value: {{ include "edge.cluster" . | quote }}
# The pod's own address, so that a pod with several addresses sends from the advertised one. Brackets work for IPv4 and IPv6.
- name: EDGE_GOSSIP_BIND
  value: {{ printf "[$(EDGE_POD_IP)]:%d" (int .Values.gossip.port) | quote }}
{{- with .Values.gossip.advertise | default (ternary (printf "{hostIP}:%d" (int .Values.gossip.hostPort)) "" (ne (int .Values.gossip.hostPort) 0)) }}
# For members in other networks.
- name: EDGE_GOSSIP_ADVERTISE
  value: {{ include "edge.ofPod" (dict "root" $ "text" .) | quote }}
{{- end }}
- name: EDGE_GOSSIP_SEEDS
  value: {{ concat (list $seed) .Values.gossip.extraSeeds | join "," | quote }}
{{- with .Values.gossip.backup }}
{{- if or .interface .advertise }}
- name: EDGE_GOSSIP_BACKUP_BIND
  value: {{ printf "%s:%d" (.interface | default "[$(EDGE_POD_IP)]") (int .port) | quote }}
{{- end }}
{{- with .advertise }}
- name: EDGE_GOSSIP_BACKUP_ADVERTISE
  value: {{ include "edge.ofPod" (dict "root" $ "text" .) | quote }}
{{- end }}
{{- end }}
- name: EDGE_GOSSIP_KEYS_FILE
  value: {{ printf "/etc/edge/keys/%s" .Values.gossip.secretKey | quote }}
{{- if include "edge.signs" . }}
# On a volume in memory that lasts as long as the pod: a restarted container keeps its identity.
- name: EDGE_IDENTITY_FILE
  value: /var/lib/edge/identity.pem
{{- end }}
# All addresses, so that `kubectl port-forward` works.
- name: EDGE_PUBLIC_BIND
  value: {{ printf "%s:%d" (include "edge.publicAddress" .) (int .Values.public.port) | quote }}
- name: EDGE_PUBLIC_ADVERTISE
  value: {{ include "edge.publicUrl" . | quote }}
{{- if and (ne .Values.public.advertise "podIP") (or (not .Values.public.tls.secretName) .Values.public.tls.peerName) }}
# Other pods need not resolve the name for viewers. With TLS, they must know a name in the certificate.
- name: EDGE_PUBLIC_PEER_ADVERTISE
  value: {{ printf "%s://%s:%d" (include "edge.scheme" .) $podIP (int .Values.public.port) | quote }}
{{- end }}
{{- with .Values.public.zoneUrl }}
- name: EDGE_PUBLIC_ZONE_ADVERTISE
  value: {{ trimSuffix "/" . | quote }}
{{- end }}
{{- if include "edge.hasProxy" . }}
- name: EDGE_PUBLIC_AGENT_BIND
  value: {{ printf "%s:%d" (include "edge.anyAddress" .) (int .Values.proxy.agentPort) | quote }}
{{- end }}
{{- include "edge.dnsEnv" . }}
- name: EDGE_ADMIN_BIND
  value: {{ printf "%s:%d" (include "edge.anyAddress" .) (int .Values.admin.port) | quote }}
- name: EDGE_ADMIN_ADVERTISE
  value: {{ printf "%s://%s:%d" (include "edge.adminScheme" .) $podIP (int .Values.admin.port) | quote }}
- name: EDGE_ADMIN_TOKEN_FILE
  value: {{ printf "/etc/edge/admin/%s" .Values.admin.secretKey | quote }}
# For `edge` commands in this container.
- name: EDGE_ADMIN
  value: {{ printf "%s://localhost:%d" (include "edge.adminScheme" .) (int .Values.admin.port) | quote }}
{{- with .Values.admin.tokensKey }}
- name: EDGE_ADMIN_TOKENS_FILE
  value: {{ printf "/etc/edge/admin/%s" . | quote }}
{{- end }}
{{- include "edge.adminTls" . }}
{{- if .Values.origin.servers }}
- name: EDGE_CACHE_ORIGINS
  value: {{ include "edge.origins" . | quote }}
{{- else }}
{{- with include "edge.originUrl" . }}
- name: EDGE_CACHE_ORIGIN
  value: {{ . | quote }}
{{- end }}
{{- end }}
# Always set, so that the first service restarts no pod either.
- name: EDGE_CACHE_SERVICES_FILE
  value: /etc/edge/config/{{ include "edge.servicesFile" . }}
{{- $volume := include "edge.bytes" .Values.cache.volume.size }}
{{- if .Values.cache.disk }}
- name: EDGE_CACHE_DISK_PATH
  value: /var/cache/edge/objects
# Leaves a fifth free, because Kubernetes evicts a pod whose volume exceeds its limit.
- name: EDGE_CACHE_DISK_MAX_BYTES
  value: {{ ternary (div $volume 4) (div (mul 4 $volume) 5) .Values.nginx.enabled | quote }}
{{- end }}
{{- if .Values.nginx.enabled }}
{{- $loopback := ternary "[::1]" "127.0.0.1" (eq .Values.ipFamily "IPv6") }}
- name: EDGE_CACHE_BACKEND
  value: nginx
- name: EDGE_NGINX_FOLDER
  value: {{ include "edge.nginxFolder" . }}
# Half of the volume: nginx exceeds its limit for some seconds, and the access log is on the same volume.
- name: EDGE_NGINX_MAX_BYTES
  value: {{ div $volume 2 | quote }}
- name: EDGE_NGINX_BIND
  value: {{ printf "%s:%d" $loopback (int .Values.nginx.fillPort) | quote }}
- name: EDGE_NGINX_STATUS_BIND
  value: {{ printf "%s:%d" $loopback (int .Values.nginx.statusPort) | quote }}
{{- end }}
{{- if not (or .Values.cache.disk .Values.nginx.enabled ((.Values.config).node).state_path) }}
# With a cache on the volume, the state file is in the folder of that cache.
- name: EDGE_NODE_STATE_PATH
  value: /var/cache/edge/state
{{- end }}
{{- with .Values.public.tls }}
{{- if .secretName }}
- name: EDGE_PUBLIC_TLS_CERT_FILE
  value: {{ printf "/etc/edge/tls/%s" .certKey | quote }}
- name: EDGE_PUBLIC_TLS_KEY_FILE
  value: {{ printf "/etc/edge/tls/%s" .keyKey | quote }}
{{- with .caKey }}
- name: EDGE_PUBLIC_TLS_CA_FILE
  value: {{ printf "/etc/edge/tls/%s" . | quote }}
{{- end }}
{{- with .peerName }}
- name: EDGE_PUBLIC_TLS_PEER_NAME
  value: {{ . | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.discovery.kubernetes.enabled }}
- name: EDGE_KUBERNETES_DISCOVERY
  value: "true"
- name: EDGE_KUBERNETES_SERVICE
  value: {{ include "edge.headless" . | quote }}
- name: EDGE_KUBERNETES_POD
  value: $(EDGE_POD_NAME)
- name: EDGE_KUBERNETES_EVENTS
  value: {{ .Values.discovery.kubernetes.events | quote }}
{{- if include "edge.ordersConfigMap" . }}
- name: EDGE_KUBERNETES_ORDERS_CONFIG_MAP
  value: {{ include "edge.ordersConfigMap" . | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{/* TLS files of the admin port. EDGE_CA, EDGE_CERT and EDGE_KEY are for `edge` commands in the pod. */}}
{{- define "edge.adminTls" -}}
{{- with .Values.admin.tls }}
{{- if .secretName }}
{{- $files := dict "EDGE_ADMIN_TLS_CERT_FILE" .certKey "EDGE_ADMIN_TLS_KEY_FILE" .keyKey }}
{{- with .caKey }}
{{- $files = merge $files (dict "EDGE_ADMIN_TLS_CA_FILE" . "EDGE_CA" .) }}
{{- end }}
{{- if .clientCaKey }}
{{- $files = merge $files (dict "EDGE_ADMIN_TLS_CLIENT_CA_FILE" .clientCaKey "EDGE_CERT" .certKey "EDGE_KEY" .keyKey) }}
{{- end }}
{{- range $name, $key := $files }}
- name: {{ $name }}
  value: {{ printf "/etc/edge/admin-tls/%s" $key | quote }}
{{- end }}
{{- with .peerName }}
- name: EDGE_ADMIN_TLS_PEER_NAME
  value: {{ . | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "edge.originUrl" -}}
{{- if .Values.origin.url -}}
{{ .Values.origin.url }}
{{- else if .Values.demo.origin.enabled -}}
http://{{ include "edge.fullname" . }}-origin:{{ .Values.demo.origin.port }}
{{- end -}}
{{- end -}}

{{/* `origin.servers` in the format of EDGE_CACHE_ORIGINS. */}}
{{- define "edge.origins" -}}
{{- $found := list -}}
{{- range .Values.origin.servers -}}
  {{- $entry := printf "%s;priority=%d;weight=%d" .url (int (.priority | default 1)) (int (.weight | default 1)) -}}
  {{- with .bucket -}}{{- $entry = printf "%s;bucket=%s" $entry . -}}{{- end -}}
  {{- $found = append $found $entry -}}
{{- end -}}
{{ join "," $found }}
{{- end -}}

{{/* The ports of all origins, as a JSON list. */}}
{{- define "edge.originPorts" -}}
{{- $urls := list -}}
{{- range .Values.origin.servers -}}{{- $urls = append $urls .url -}}{{- end -}}
{{- if not $urls -}}{{- $urls = compact (list (include "edge.originUrl" .)) -}}{{- end -}}
{{- range include "edge.allServices" . | fromJsonArray -}}
  {{- range .origins -}}{{- $urls = append $urls (regexFind "^[^;]+" . | trim) -}}{{- end -}}
{{- end -}}
{{ include "edge.portsOf" $urls }}
{{- end -}}

{{/* The ports for health checks and purges of other CDNs, as a JSON list. */}}
{{- define "edge.cdnPorts" -}}
{{- $urls := list -}}
{{- range .Values.cdns -}}
  {{- $urls = concat $urls (compact (list .url .purge_url (ternary "https://api.fastly.com" "" (eq (.purge | default "") "fastly")))) -}}
{{- end -}}
{{ include "edge.portsOf" $urls }}
{{- end -}}

{{/* The ports of these URLs, as a JSON list. */}}
{{- define "edge.portsOf" -}}
{{- $ports := list -}}
{{- range . -}}
  {{- $parts := urlParse . -}}
  {{- $ports = append $ports (regexFind "[0-9]+$" (regexFind ":[0-9]+$" $parts.host) | default (ternary "443" "80" (eq $parts.scheme "https")) | int) -}}
{{- end -}}
{{ uniq $ports | toJson }}
{{- end -}}

{{/* A quantity, such as 1Gi or 250m, as a number without a unit. */}}
{{- define "edge.quantity" -}}
{{- $units := dict "m" 0.001 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $text := toString . -}}
{{- mulf (regexFind "^[0-9.]+([eE][+-]?[0-9]+)?" $text) (get $units (regexFind "[A-Za-z]*$" $text)) -}}
{{- end -}}

{{/* A Kubernetes quantity, such as 1Gi, in bytes. */}}
{{- define "edge.bytes" -}}
{{- include "edge.quantity" . | float64 | int64 -}}
{{- end -}}
