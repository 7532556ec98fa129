{{/* Zones. values/_derive.tpl makes a context for each. */}}

{{/* Name of the StatefulSet of a context, and of the objects that belong to it alone. */}}
{{- define "edge.zoneName" -}}
{{ include "edge.fullname" . }}{{ with .Zone }}-{{ . }}{{ end }}
{{- end -}}

{{/* The headless Service with the pods of a context. */}}
{{- define "edge.zoneHeadless" -}}
{{ include "edge.zoneName" . }}-headless
{{- end -}}

{{/* The places file, with a line for each network of viewers; empty if no zone has any. */}}
{{- define "edge.places" -}}
{{- range $name, $zone := .Values.zones }}
{{- range $zone.networks }}
{{- $words := regexSplit " +" . -1 }}
{{ concat (list (first $words) $name) (rest $words) | join " " }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "edge.checkZones" -}}
{{- $v := .Values -}}
{{- $users := dict (.Domain.host | default "") "domain" -}}
{{- range $name, $zone := $v.zones -}}
  {{- $key := printf "zones.%s" $name -}}
  {{- $objects := printf "%s-%s" (include "edge.fullname" $) $name -}}
  {{- if or (regexMatch "^(dashboards|disown|grafana|ns[0-9]|orders|origin|prometheus|proxy|test|(.*-)?headless)$" $name) ($.Files.Get (printf "dashboards/%s.json" $name)) -}}
    {{- fail (printf "%s would be called %s, like another object of the chart: choose another name" $key $objects) -}}
  {{- end -}}
  {{- if gt (len $objects) 52 -}}
    {{- fail (printf "%s would be called %s, which has more than 52 characters: shorten it, or set fullnameOverride" $key $objects) -}}
  {{- end -}}
  {{- $uses := list $zone.host -}}
  {{- range $zone.networks -}}{{- $uses = append $uses (regexFind "^[^ ]+" .) -}}{{- end -}}
  {{- range uniq $uses -}}
    {{- if hasKey $users . -}}{{- fail (printf "%s has %s, and so has %s: change one of them" $key . (get $users .)) -}}{{- end -}}
    {{- $_ := set $users . $key -}}
  {{- end -}}
  {{- if and $zone.networks (or (($v.config).routing).places_file (($zone.config).routing).places_file) -}}
    {{- fail (printf "%s.networks and config.routing.places_file are both set: move the networks into that file" $key) -}}
  {{- end -}}
{{- end -}}
{{- if $v.zones -}}
  {{- if and $v.public.zoneUrl (ne (trimSuffix "/" $v.public.zoneUrl) .Domain.url) -}}
    {{- fail (printf "public.zoneUrl is %s, but with zones each has its own address: remove it, and set domain or a zone's host" $v.public.zoneUrl) -}}
  {{- end -}}
  {{- $ofPods := list $v.gossip.advertise $v.gossip.backup.advertise (ternary $v.public.template "" (eq $v.public.advertise "template")) -}}
  {{- if or $v.gossip.podService.nodePortBase $v.public.podService.nodePortBase (contains "{ordinal}" (join " " $ofPods)) -}}
    {{- fail "pods of different zones have the same ordinal, so {ordinal} and nodePortBase would give them one address: use {pod}, or a host port" -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Helm would delete the running StatefulSets before the new ones have a pod. */}}
{{- define "edge.checkPodsStay" -}}
{{- $wanted := list -}}
{{- range .Zones -}}{{- $wanted = append $wanted (include "edge.zoneName" .) -}}{{- end -}}
{{- $own := include "edge.selector" (dict "root" . "component" "node") | fromYaml -}}
{{- $running := list -}}
{{- $isOneKept := false -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
  {{- if deepEqual $own (omit .spec.selector.matchLabels "edge/zone") -}}
    {{- $running = append $running .metadata.name -}}
    {{- $isOneKept = or $isOneKept (has .metadata.name $wanted) -}}
  {{- end -}}
{{- end -}}
{{- if and $running (not $isOneKept) -}}
  {{- fail (printf "this upgrade would replace %s by %s, and stop all pods at once: give the release's zones again, or follow REFERENCE.md, \"Move to zones\"" (join ", " $running) (join ", " $wanted)) -}}
{{- end -}}
{{- end -}}
