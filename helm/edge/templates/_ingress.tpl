{{/* Viewers who come through an Ingress or a Gateway. */}}

{{/* `yes` if the release has an Ingress or an HTTPRoute. */}}
{{- define "edge.hasController" -}}
{{- if or .Values.ingress.enabled .Values.httpRoute.enabled -}}yes{{- end -}}
{{- end -}}

{{/* `yes` if viewers come from outside the cluster, and the pods do not have the addresses of their machines. */}}
{{- define "edge.isExposed" -}}
{{- $hasWayIn := or .Domain (include "edge.hasController" .) (ne .Values.service.type "ClusterIP") -}}
{{- if and $hasWayIn (not .Values.hostNetwork) -}}yes{{- end -}}
{{- end -}}

{{/* The class of the Ingress, if that is a cloud's load balancer; else empty. */}}
{{- define "edge.cloudIngressClass" -}}
{{- $class := get (.Values.ingress.annotations | default dict) "kubernetes.io/ingress.class" | default .Values.ingress.className -}}
{{- if and .Values.ingress.enabled (not .Values.httpRoute.enabled) (has $class (list "gce" "gce-internal" "alb")) -}}{{ $class }}{{- end -}}
{{- end -}}

{{/* Name and port of the Service to which a host leads, as JSON: (dict "root" $ "host" …). */}}
{{- define "edge.backend" -}}
{{- $backend := dict "name" (include "edge.fullname" .root) "port" .root.Values.service.port -}}
{{- range $name, $zone := .root.Values.zones -}}
  {{- if eq $zone.host $.host -}}{{- $_ := set $backend "name" (printf "%s-%s" $backend.name $name) -}}{{- end -}}
{{- end -}}
{{- if include "edge.usesProxy" .root -}}{{- $backend = dict "name" (include "edge.proxyName" .root) "port" 80 -}}{{- end -}}
{{ toJson $backend }}
{{- end -}}

{{/* `tls` of the Ingress, as JSON: `ingress.tls`, and `certificate` for all other hosts. */}}
{{- define "edge.ingressTls" -}}
{{- $ingress := .Values.ingress -}}
{{- $hosts := list -}}
{{- range concat $ingress.hosts (ternary (include "edge.podAddresses" . | fromJsonArray) list $ingress.pods) -}}
  {{- $hosts = append $hosts .host -}}
{{- end -}}
{{- range $ingress.tls -}}{{- range .hosts -}}{{- $hosts = without $hosts . -}}{{- end -}}{{- end -}}
{{- $own := ternary (list (dict "secretName" .Values.certificate "hosts" $hosts)) list (not (empty (and .Values.certificate $hosts))) -}}
{{ concat ($ingress.tls | default list) $own | toJson }}
{{- end -}}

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
{{- if and (include "edge.hasController" .) (not $isDirect) (not (include "edge.namesProxies" .)) -}}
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
  {{- $form := ternary "https://HOST" "http://HOST" (not (empty (or $route.tls $v.certificate))) -}}
  {{- $known := $v.public.zoneUrl | default (ternary "" $v.public.template (not $route.pods)) | default $.Domain.url | default "" -}}
  {{- with $known -}}{{- $form = regexReplaceAll "://[^:/]+([^/]*).*" . "://HOST${1}" -}}{{- end -}}
  {{- range ternary $names list (or (ne $known "") (eq $name "ingress")) -}}
    {{- if not (contains "*" .) -}}{{- $urls = append $urls (replace "HOST" . $form) -}}{{- end -}}
  {{- end -}}
{{- end -}}
{{- $urls = concat $urls (list (trimSuffix "/" $v.public.zoneUrl)) -}}
{{- if not (include "edge.hasController" .) -}}{{- $urls = append $urls .Domain.url -}}{{- end -}}
{{- range $v.zones -}}{{- $urls = append $urls .url -}}{{- end -}}
{{ compact $urls | uniq | toJson }}
{{- end -}}
