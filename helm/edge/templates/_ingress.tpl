{{/* Viewers who come through an Ingress or a Gateway. */}}

{{/* The values by which viewers reach the pods through an Ingress or a Gateway; empty if they do not. */}}
{{- define "edge.podRoutes" -}}
{{- $names := list -}}
{{- range $name := list "ingress" "httpRoute" -}}
  {{- $route := get $.Values $name -}}
  {{- if and $route.enabled $route.pods -}}{{- $names = append $names (printf "%s.pods" $name) -}}{{- end -}}
{{- end -}}
{{ join " and " $names }}
{{- end -}}

{{/* Annotations of a Service by which Traefik connects to its address, and not to its pods: for an Ingress and a Gateway. */}}
{{- define "edge.useServiceAddress" -}}
traefik.ingress.kubernetes.io/service.nativelb: "true"
traefik.io/service.nativelb: "true"
{{- end -}}

{{/* `yes` if Envoy Gateway is installed. */}}
{{- define "edge.hasEnvoyGateway" -}}
{{- if .Capabilities.APIVersions.Has "gateway.envoyproxy.io/v1alpha1/EnvoyProxy" -}}yes{{- end -}}
{{- end -}}

{{/* `timeouts.request` of the HTTPRoutes; empty for none. */}}
{{- define "edge.routeTimeout" -}}
{{- $timeout := .Values.httpRoute.timeout | default "auto" -}}
{{- if eq $timeout "auto" -}}
  {{- if and (include "edge.hasEnvoyGateway" .) (not (.Capabilities.APIVersions.Has "networking.gke.io/v1/GCPBackendPolicy")) -}}1h{{- end -}}
{{- else if ne $timeout "omit" -}}
  {{- $timeout -}}
{{- end -}}
{{- end -}}

{{/* `yes` if the values set `routing.trusted_proxies`, even to an empty list. */}}
{{- define "edge.namesProxies" -}}
{{- if kindIs "slice" ((.Values.config).routing).trusted_proxies -}}yes{{- end -}}
{{- end -}}

{{/* The default of `routing.trusted_proxies`: all private networks, if viewers can only come through an Ingress or a Gateway.
Elsewhere a viewer may arrive with the address of a machine of the cluster, and could then claim any address. */}}
{{- define "edge.defaultProxies" -}}
{{- $v := .Values -}}
{{- $viaPodServices := and (eq $v.public.advertise "template") (not (and (include "edge.podRoutes" .) (eq $v.public.podService.type "ClusterIP"))) -}}
{{- $isDirect := or (ne $v.service.type "ClusterIP") $viaPodServices (eq $v.public.advertise "hostPort") $v.hostNetwork -}}
{{- if and (or $v.ingress.enabled $v.httpRoute.enabled) (not $isDirect) (not (include "edge.namesProxies" .)) -}}
10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,fc00::/7
{{- end -}}
{{- end -}}

{{/* The URLs at which players begin, without a path, as a JSON list. Hosts with a wildcard or without /v1/route are left out. */}}
{{- define "edge.entryUrls" -}}
{{- $v := .Values -}}
{{- $hosts := dict "ingress" list "httpRoute" (ternary $v.httpRoute.hostnames list $v.httpRoute.enabled) -}}
{{- range $host := ternary $v.ingress.hosts list $v.ingress.enabled -}}
  {{- range $host.paths | default (list (dict "path" "/")) -}}
    {{- if hasPrefix .path "/v1/route/" -}}{{- $_ := set $hosts "ingress" (append $hosts.ingress $host.host) -}}{{- end -}}
  {{- end -}}
{{- end -}}
{{- $urls := list -}}
{{- range $name, $names := $hosts -}}
  {{- $route := get $v $name -}}
  {{- /* Only the zone address or the pods' URLs tell which scheme and port a Gateway has. */ -}}
  {{- $form := ternary "https://HOST" "http://HOST" (not (empty $route.tls)) -}}
  {{- $known := $v.public.zoneUrl | default (ternary "" $v.public.template (not $route.pods)) -}}
  {{- with $known -}}{{- $form = regexReplaceAll "://[^:/]+([^/]*).*" . "://HOST${1}" -}}{{- end -}}
  {{- range ternary $names list (or (ne $known "") (eq $name "ingress")) -}}
    {{- if not (contains "*" .) -}}{{- $urls = append $urls (replace "HOST" . $form) -}}{{- end -}}
  {{- end -}}
{{- end -}}
{{- with $v.public.zoneUrl -}}{{- $urls = append $urls (trimSuffix "/" .) -}}{{- end -}}
{{ uniq $urls | toJson }}
{{- end -}}
