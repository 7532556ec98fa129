{{/* HAProxy between an ingress controller and the pods. docs/DECISIONS.md has the reasons. */}}

{{/* `yes` if the proxies run. */}}
{{- define "edge.hasProxy" -}}
{{- if and .Values.proxy.enabled (include "edge.hasController" .) -}}yes{{- end -}}
{{- end -}}

{{/* `yes` if the Ingress or the HTTPRoute leads to the proxies. */}}
{{- define "edge.usesProxy" -}}
{{- if and (include "edge.hasProxy" .) .Values.public.zoneUrl (not (include "edge.startsProxy" .)) -}}yes{{- end -}}
{{- end -}}

{{/* `yes` if a release that has viewers gets its proxies with this upgrade. Viewers are sent there with the next one. */}}
{{- define "edge.startsProxy" -}}
{{- if and (include "edge.hasProxy" .) (not (lookup "apps/v1" "DaemonSet" .Release.Namespace (include "edge.proxyName" .))) -}}
  {{- $name := include "edge.fullname" . -}}
  {{- $ingress := and .Values.ingress.enabled (lookup "networking.k8s.io/v1" "Ingress" .Release.Namespace $name) -}}
  {{- $route := and .Values.httpRoute.enabled (lookup "gateway.networking.k8s.io/v1" "HTTPRoute" .Release.Namespace $name) -}}
  {{- if or $ingress $route -}}yes{{- end -}}
{{- end -}}
{{- end -}}

{{- define "edge.proxyName" -}}
{{ include "edge.fullname" . }}-proxy
{{- end -}}

{{/* `yes` if Services can prefer the pod on the client's machine, and use others if there is none. */}}
{{- define "edge.canPreferMachine" -}}
{{- if and (semverCompare ">=1.34.0-0" .Capabilities.KubeVersion.Version) (not .Values.proxy.localOnly) -}}yes{{- end -}}
{{- end -}}

{{/* Room for the pods of a zone. In an update, each may have an old and a new address. Rounded up, so that scaling seldom restarts
the proxies. */}}
{{- define "edge.haproxySlots" -}}
{{ div (max (include "edge.podsMax" .) .Values.autoscaling.maxReplicas | add 31) 32 | mul 64 }}
{{- end -}}

{{/* The pods of a context: (dict "root" … "name" … "slots" …). */}}
{{- define "edge.haproxyBackend" -}}
{{- $domain := printf "%s.svc.%s" .root.Release.Namespace .root.Values.clusterDomain -}}
backend {{ .name }}
    http-request disable-l7-retry unless METH_GET
    # A viewer stays at one pod, unless that has twice its share of requests, as with many viewers behind one NAT.
    balance hash var(txn.viewer)
    hash-type consistent
    hash-balance-factor 200
.if version_atleast(3.0)
    # All proxies choose the same pod.
    default-server hash-key addr
.endif
    # Only a pod that does not answer is down, which cuts its responses. One that is not ready gets no new requests
    # (L7OKC, shown as NOLB). If it drains, its agent stops them.
    option httpchk
    http-check send meth GET uri /v1/ready hdr Prefer wait=1
    http-check expect error-status L7OKC rstring ^(ready|draining)
    default-server check inter 500ms fastinter 50ms fall 3 rise 2 on-marked-down shutdown-sessions
    default-server weight 100 agent-check agent-port {{ int .root.Values.proxy.agentPort }} agent-inter 1s
    # DNS also lists pods that start. They are disabled until their agent answers.
    server-template pod- {{ .slots }} {{ include "edge.zoneHeadless" .root }}.{{ $domain }}:{{ int .root.Values.public.port }} init-addr none disabled
{{- end -}}

{{- define "edge.haproxyConfig" -}}
{{- $domain := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain -}}
{{- $slots := 0 -}}
{{- range .Zones -}}{{- $slots = add $slots (include "edge.haproxySlots" .) -}}{{- end -}}
{{- $zones := ternary list .Zones (empty .Values.zones) -}}
global
    # Two for each connection, and two for each pod's checks. With `maxconn`, HAProxy would not start below a lower limit.
    fd-hard-limit {{ add .Values.proxy.maxConnections $slots (ternary 0 $slots (empty $zones)) | mul 2 }}
    # After SIGUSR1, accept connections until kube-proxy has changed to the next proxy.
    grace 5s
    hard-stop-after 20s

resolvers cluster
    parse-resolv-conf
    accepted_payload_size 8192
    hold valid 1s
    hold obsolete 5s
    # DNS may be on the machine that is lost. The known addresses stay, and the checks decide.
    {{- range list "nx" "other" "refused" "timeout" }}
    hold {{ . }} 7d
    {{- end }}

defaults
    mode http
    timeout connect 300ms
    timeout check 1s
    timeout http-request 10s
    timeout client 65s
    # Blocking reloads wait for seconds. The checks end requests that wait at a lost pod.
    timeout server 65s
    http-reuse always
    # The next pod may be on the same machine, so the retries outlast the checks.
    retries 8
    retry-on conn-failure empty-response junk-response
    option redispatch 1
    # A request that a pod has not acknowledged within `tcp-ut` is sent to another pod.
    default-server tcp-ut 700ms resolvers cluster resolve-prefer {{ lower .Values.ipFamily }}

frontend controllers
    bind {{ include "edge.publicAddress" . }}:8080 v4v6
    option forwardfor
    option idle-close-on-response
    # While its own proxy is not ready, a controller connects to other machines, which may be lost later.
    # So connections end soon, whether busy or idle, and the next ones go to its own proxy.
    timeout http-keep-alive 5s
    tcp-request session set-var(sess.began) date
    http-response set-header Connection close if { date,sub(sess.began) ge 5 }
    # `helm test` names its machine, to learn whether the Service leads to the proxy there. Controllers set X-Forwarded-For.
    acl names_machine req.hdr(Edge-Test-Machine) -m found
    acl is_forwarded req.hdr(X-Forwarded-For) -m found
    http-request return content-type text/plain string same if !is_forwarded { req.hdr(Edge-Test-Machine) -m str "${MACHINE}" }
    http-request return content-type text/plain string other if !is_forwarded names_machine
    http-request set-var-fmt(txn.viewer) %[req.fhdr(X-Forwarded-For)]%[req.fhdr(User-Agent)]
    {{- if $zones }}
    # A zone's host leads to its pods, and other hosts to the zone of this machine. All pods stand in for a zone that has none.
    {{- range $name, $zone := .Values.zones }}
    use_backend zone-{{ $name }} if { req.hdr(Host),field(1,:) -i {{ $zone.host }} } { nbsrv(zone-{{ $name }}) gt 0 }
    {{- end }}
    {{- range $name, $zone := .Values.zones }}
    {{- with get $zone.nodeSelector "topology.kubernetes.io/zone" }}
    use_backend zone-{{ $name }} if { env(ZONE) -m str {{ . }} } { nbsrv(zone-{{ $name }}) gt 0 }
    {{- end }}
    {{- end }}
    {{- end }}
    use_backend pods if { nbsrv(pods) gt 0 }
    default_backend service

{{ include "edge.haproxyBackend" (dict "root" . "name" "pods" "slots" $slots) }}
{{- range $zones }}

{{ include "edge.haproxyBackend" (dict "root" . "name" (printf "zone-%s" .Zone) "slots" (include "edge.haproxySlots" .)) }}
{{- end }}

# If no pod passes its check, the checks or DNS may be wrong. Kubernetes then chooses the pod.
backend service
    http-request disable-l7-retry unless METH_GET
    option http-server-close
    server service {{ include "edge.fullname" . }}.{{ $domain }}:{{ int .Values.service.port }} init-addr libc,none

frontend statistics
    bind "{{ include "edge.anyAddress" . }}:${STATS_PORT}"
    # Readiness does not depend on the checks, which may fail at all proxies at once.
    monitor-uri /ready
    monitor fail if { nbsrv(service) eq 0 }
    http-request use-service prometheus-exporter if { path /metrics }
    stats enable
    stats uri /stats
{{- end -}}

{{- define "edge.checkProxy" -}}
{{- $v := .Values -}}
{{- if $v.public.tls.secretName -}}
  {{- fail "public.tls.secretName is set, but the proxies speak plain HTTP to the pods, because TLS ends at the controller: give the certificate to the Ingress (ingress.tls) or the Gateway, or set proxy.enabled to false" -}}
{{- end -}}
{{- range list $v.admin.port $v.public.port $v.nginx.fillPort $v.nginx.statusPort -}}
  {{- if eq (int .) (int $v.proxy.agentPort) -}}
    {{- fail (printf "proxy.agentPort is %d: give it a number that no other port of the pod uses" (int .)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
