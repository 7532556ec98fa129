{{/* Checks that the schema cannot express: conflicts between values, and kinds that the cluster must have. Each message
says what is wrong and what would be right. */}}

{{/* Greatest number of pods of a zone. */}}
{{- define "edge.podsMax" -}}
{{- if .Values.autoscaling.enabled -}}{{ int .Values.autoscaling.maxReplicas }}{{- else -}}{{ int .Values.replicas }}{{- end -}}
{{- end -}}

{{/* Least number of pods of a zone. */}}
{{- define "edge.podsMin" -}}
{{- if .Values.autoscaling.enabled -}}{{ int .Values.autoscaling.minReplicas }}{{- else -}}{{ int .Values.replicas }}{{- end -}}
{{- end -}}

{{/* A setting in `config` that the chart calculates with. The list has the root context, section, name and default. */}}
{{- define "edge.number" -}}
{{- $section := index . 1 -}}
{{- $name := index . 2 -}}
{{- $value := dig $name nil (get ((index . 0).Values.config | default dict) $section | default dict) -}}
{{- if kindIs "invalid" $value -}}
  {{- $value = index . 3 -}}
{{- else if kindIs "string" $value -}}
  {{- $unit := ternary " of seconds" "" (hasSuffix "_s" $name) -}}
  {{- fail (printf "config.%s.%s is %q, but the chart calculates with it: write a number%s without a unit" $section $name $value $unit) -}}
{{- end -}}
{{- $value -}}
{{- end -}}

{{/* The longest time that a live node can stay suspected, seconds. Same formula as in the program (gossip.suspicion_*), with
the number of digits in place of the logarithm. */}}
{{- define "edge.suspicionMax" -}}
{{- $digits := len (toString .PodsMax) -}}
{{- $mult := include "edge.number" (list . "gossip" "suspicion_mult" 3.5) -}}
{{- $period := include "edge.number" (list . "gossip" "probe_period_quiet_s" 0.5) -}}
{{- $least := include "edge.number" (list . "gossip" "suspicion_min_s" 1.0) -}}
{{- $factor := include "edge.number" (list . "gossip" "suspicion_max_factor" 3.0) -}}
{{- maxf (mulf $mult $digits $period) $least | mulf $factor | ceil | int -}}
{{- end -}}

{{- define "edge.minReadySeconds" -}}
{{- if kindIs "invalid" .Values.minReadySeconds -}}
{{ add 2 (include "edge.suspicionMax" .) }}
{{- else -}}
{{ int .Values.minReadySeconds }}
{{- end -}}
{{- end -}}

{{- define "edge.requireKind" -}}
{{- if not (.root.Capabilities.APIVersions.Has (printf "%s/%s" .api .kind)) -}}
{{- fail (printf "%s needs the kind %s (%s), which this cluster does not have: install %s first, or set %s to false. To render without a cluster, add --api-versions %s/%s" .value .kind .api .from .value .api .kind) -}}
{{- end -}}
{{- end -}}

{{- define "edge.check" -}}
{{- $v := .Values -}}
{{- include "edge.checkGracePeriod" . -}}
{{- include "edge.checkReadyDelay" . -}}
{{- include "edge.checkAddresses" . -}}
{{- include "edge.checkAutoscaling" . -}}
{{- include "edge.checkServing" . -}}
{{- include "edge.checkServices" . -}}
{{- include "edge.checkPersistence" . -}}
{{- if and $v.monitoring.serviceMonitor.enabled $v.monitoring.podMonitor.enabled -}}
  {{- fail "monitoring.serviceMonitor and monitoring.podMonitor are both enabled, so each pod would be scraped twice: enable only one" -}}
{{- end -}}
{{- $prometheus := dict "root" . "api" "monitoring.coreos.com/v1" "from" "the Prometheus operator" -}}
{{- range $kind := list "ServiceMonitor" "PodMonitor" "PrometheusRule" -}}
  {{- $name := printf "%s%s" (substr 0 1 $kind | lower) (substr 1 -1 $kind) -}}
  {{- if (get $v.monitoring $name).enabled -}}
    {{- include "edge.requireKind" (merge (dict "kind" $kind "value" (printf "monitoring.%s.enabled" $name)) $prometheus) -}}
  {{- end -}}
{{- end -}}
{{- if $v.httpRoute.enabled -}}
  {{- include "edge.requireKind" (dict "root" . "api" "gateway.networking.k8s.io/v1" "kind" "HTTPRoute" "from" "the Gateway API" "value" "httpRoute.enabled") -}}
{{- end -}}
{{- if include "edge.hasProxy" . -}}{{- include "edge.checkProxy" . -}}{{- end -}}
{{- if $v.public.zoneUrl -}}{{- include "edge.checkZoneUrl" . -}}{{- end -}}
{{- include "edge.checkDns" . -}}
{{- end -}}

{{/* The time that a pod needs to shut down (edge/app.py): it drains, leaves the cluster, and finishes running requests. */}}
{{- define "edge.checkGracePeriod" -}}
{{- $drain := include "edge.number" (list . "node" "drain_s" 0.5) -}}
{{- $leave := 1 -}}
{{- $close := maxf 2 $drain -}}
{{- $margin := 5 -}}
{{- $least := addf $drain $leave $close $margin | ceil | int -}}
{{- if lt (int .Values.terminationGracePeriodSeconds) $least -}}
  {{- fail (printf "terminationGracePeriodSeconds is %d, but a pod needs %d s to shut down without dropping viewers (drain %v s, leave %v s, running requests %v s, margin %d s): raise it, or lower config.node.drain_s" (int .Values.terminationGracePeriodSeconds) $least $drain $leave $close $margin) -}}
{{- end -}}
{{- end -}}

{{- define "edge.checkReadyDelay" -}}
{{- $delay := include "edge.number" (list . "node" "ready_delay_s" 0) -}}
{{- $probe := .Values.probes.startup | default dict -}}
{{- $allowed := mul ($probe.periodSeconds | default 10) ($probe.failureThreshold | default 3) -}}
{{- $margin := 15 -}}
{{- if and (gt (float64 $delay) 0.0) (gt (addf $delay $margin) (float64 $allowed)) -}}
  {{- fail (printf "config.node.ready_delay_s is %v, but the startup probe restarts a pod after %d s: raise probes.startup.failureThreshold, so that it waits %d s longer than the delay" $delay $allowed $margin) -}}
{{- end -}}
{{- end -}}

{{- define "edge.checkAddresses" -}}
{{- $v := .Values -}}
{{- $ports := list (int $v.gossip.port) (int $v.admin.port) (int $v.public.port) -}}
{{- if eq (int $v.gossip.backup.port) (int $v.gossip.port) -}}
  {{- fail (printf "gossip.backup.port and gossip.port are both %d, but must differ" (int $v.gossip.port)) -}}
{{- end -}}
{{- if ne (len (uniq $ports)) 3 -}}
  {{- fail (printf "gossip.port, admin.port and public.port are %v, but must differ (a Service cannot have one number for TCP and UDP, kubernetes#105610)" $ports) -}}
{{- end -}}
{{- if $v.nginx.enabled -}}
  {{- $ports = concat $ports (list (int $v.nginx.fillPort) (int $v.nginx.statusPort)) -}}
  {{- if ne (len (uniq $ports)) 5 -}}
    {{- fail (printf "nginx.fillPort and nginx.statusPort are %d and %d: give each a number that no other port of the pod uses" (int $v.nginx.fillPort) (int $v.nginx.statusPort)) -}}
  {{- end -}}
{{- end -}}
{{- $template := ternary $v.public.hostPort.template $v.public.template (eq $v.public.advertise "hostPort") -}}
{{- range regexFindAll "{[^}]*}" $template -1 -}}
  {{- if not (has . (list "{pod}" "{ordinal}" "{namespace}" "{node}" "{hostIP}" "{port}")) -}}
    {{- fail (printf "public: the template %s contains %s; supported are {pod}, {ordinal}, {namespace}, {node}, {hostIP} and, for hostPort, {port}" $template .) -}}
  {{- end -}}
{{- end -}}
{{- if and $v.public.tls.secretName (ne $v.public.advertise "podIP") (hasPrefix "http://" $template) -}}
  {{- fail (printf "public.tls.secretName is set, but the template %s starts with http://: use https://" $template) -}}
{{- end -}}
{{- with include "edge.podRoutes" . -}}
  {{- if or (ne $v.public.advertise "template") (not $v.public.podService.enabled) (eq $v.public.podService.type "LoadBalancer") -}}
    {{- fail (printf "%s needs a Service for each pod, without a load balancer: set public.advertise to template, and public.podService.type to ClusterIP" .) -}}
  {{- end -}}
  {{- if regexMatch "{(node|hostIP)}" $v.public.template -}}
    {{- fail (printf "%s needs names that are known in advance, but public.template is %s: use {pod} or {ordinal}" . $v.public.template) -}}
  {{- end -}}
{{- end -}}
{{- $longest := printf "%s%s-%d" $v.nodeNamePrefix (include "edge.zoneName" .) (int (include "edge.podsMax" .)) -}}
{{- if gt (len $longest) 63 -}}
  {{- fail (printf "nodeNamePrefix makes node names such as %s, which have more than 63 characters: shorten it, or set fullnameOverride" $longest) -}}
{{- end -}}
{{- if and $v.admin.tokensKey (not $v.admin.existingSecret) -}}
  {{- fail "admin.tokensKey needs admin.existingSecret, because the Secret that the chart creates has only one token: create a Secret with both keys" -}}
{{- end -}}
{{- if and $v.gossip.podService.enabled (not $v.gossip.advertise) -}}
  {{- fail "gossip.podService.enabled is true, but gossip.advertise is not set: set the address of each pod's Service, such as {pod}.gossip.example.com:7700" -}}
{{- end -}}
{{- if and $v.hostNetwork $v.gossip.hostPort (ne (int $v.gossip.port) (int $v.gossip.hostPort)) -}}
  {{- fail (printf "gossip.hostPort is %d, but with hostNetwork it must equal gossip.port, %d" (int $v.gossip.hostPort) (int $v.gossip.port)) -}}
{{- end -}}
{{- if and $v.hostNetwork (eq $v.public.advertise "hostPort") (ne (int $v.public.port) (int $v.public.hostPort.port)) -}}
  {{- fail (printf "public.hostPort.port is %d, but with hostNetwork it must equal public.port, %d" (int $v.public.hostPort.port) (int $v.public.port)) -}}
{{- end -}}
{{- end -}}

{{/* The hosts that lead to the pods, as a JSON list; empty if no Ingress or Gateway limits them. */}}
{{- define "edge.routedHosts" -}}
{{- $v := .Values -}}
{{- /* An HTTPRoute without names has those of its Gateway. */ -}}
{{- $hosts := ternary ($v.httpRoute.hostnames | default (list "*")) list $v.httpRoute.enabled -}}
{{- range ternary $v.ingress.hosts list $v.ingress.enabled -}}{{- $hosts = append $hosts .host -}}{{- end -}}
{{ ternary $hosts list (eq $v.service.type "ClusterIP") | toJson }}
{{- end -}}

{{- define "edge.checkZoneUrl" -}}
{{- $v := .Values -}}
{{- $url := urlParse $v.public.zoneUrl -}}
{{- if gt (len $v.public.zoneUrl) 63 -}}
  {{- fail (printf "the zone address %s has more than 63 characters: choose a shorter domain or host" $v.public.zoneUrl) -}}
{{- end -}}
{{- if and $v.public.tls.secretName (eq $url.scheme "http") -}}
  {{- fail (printf "public.tls.secretName is set, but public.zoneUrl is %s: use https://" $v.public.zoneUrl) -}}
{{- end -}}
{{- $hosts := include "edge.routedHosts" . | fromJsonArray -}}
{{- $pattern := join "|" $hosts | replace "." "[.]" | replace "*" ".+" | printf "(?i)^(%s)$" -}}
{{- if and $hosts (not (regexMatch $pattern $url.hostname)) -}}
  {{- fail (printf "public.zoneUrl is %s, but only %s leads to the pods: change it, or add %s to ingress.hosts or httpRoute.hostnames" $v.public.zoneUrl (join " or " $hosts) $url.hostname) -}}
{{- end -}}
{{- end -}}

{{/* Kubernetes would refuse the StatefulSet, after Helm has changed other objects. */}}
{{- define "edge.checkPersistence" -}}
{{- $name := include "edge.zoneName" . -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $sizes := list -}}
  {{- range .spec.volumeClaimTemplates -}}{{- $sizes = append $sizes (include "edge.bytes" .spec.resources.requests.storage) -}}{{- end -}}
  {{- if ne (join "" $sizes) (ternary (include "edge.bytes" $.Values.cache.volume.size) "" $.Values.cache.persistence.enabled) -}}
    {{- fail (printf "cache.persistence or cache.volume.size changes the volume claims of the StatefulSet %s, which Kubernetes does not allow: follow REFERENCE.md, \"Turn on persistence\"" $name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "edge.checkServing" -}}
{{- $v := .Values -}}
{{- if and $v.origin.url $v.origin.servers -}}
  {{- fail "origin.url and origin.servers are both set: move the URL into origin.servers" -}}
{{- end -}}
{{- if and $v.public.tls.secretName $v.demo.viewers.count -}}
  {{- fail "demo.viewers.count is not 0, but the demo viewers do not support TLS: set it to 0, or leave public.tls.secretName empty" -}}
{{- end -}}
{{- if and (dig "nginx" "tls_tickets" false $v.config) $v.nginx.enabled (not $v.public.tls.secretName) -}}
  {{- fail "config.nginx.tls_tickets is true, but the pods have no certificate: set public.tls.secretName" -}}
{{- end -}}
{{- if and (include "edge.http3" .) (not $v.public.tls.secretName) -}}
  {{- fail "config.nginx.http3 is true, but HTTP/3 needs a certificate: set public.tls.secretName" -}}
{{- end -}}
{{- if and $v.nginx.enabled (lt (int64 (include "edge.bytes" $v.cache.volume.size)) 67108864) -}}
  {{- fail (printf "cache.volume.size is %s, but nginx needs at least 64Mi" $v.cache.volume.size) -}}
{{- end -}}
{{- end -}}

{{- define "edge.checkAutoscaling" -}}
{{- $a := .Values.autoscaling -}}
{{- if $a.enabled -}}
  {{- if gt (int $a.minReplicas) (int $a.maxReplicas) -}}
    {{- fail (printf "autoscaling.minReplicas is %d, but must not exceed autoscaling.maxReplicas, %d" (int $a.minReplicas) (int $a.maxReplicas)) -}}
  {{- end -}}
  {{- if le (int $a.scaleDownStabilizationSeconds) (int (include "edge.suspicionMax" .)) -}}
    {{- fail (printf "autoscaling.scaleDownStabilizationSeconds is %d, but must exceed %s: a live pod can stay suspected that long, and no pod may be removed meanwhile" (int $a.scaleDownStabilizationSeconds) (include "edge.suspicionMax" .)) -}}
  {{- end -}}
  {{- if and (eq $a.type "cpu") (not ((.Values.resources).requests).cpu) -}}
    {{- fail "autoscaling.type is cpu, but resources.requests.cpu is not set: the target is a percentage of it" -}}
  {{- end -}}
  {{- if eq $a.type "keda" -}}
    {{- if not (or $a.keda.triggers $a.keda.prometheusUrl) -}}
      {{- fail "autoscaling.type is keda, but there is nothing to scale by: set autoscaling.keda.prometheusUrl, or triggers of your own" -}}
    {{- end -}}
    {{- include "edge.requireKind" (dict "root" . "api" "keda.sh/v1alpha1" "kind" "ScaledObject" "from" "KEDA" "value" "autoscaling.enabled") -}}
  {{- end -}}
{{- end -}}
{{- end -}}
