{{/* Resources of the containers. Amounts that are `auto` follow the capacity of a node. */}}

{{/* `node.capacity` in viewers; empty if it is not set. As in the program, a variable overrides `config`, and text may be such as
5,000 or 5k. */}}
{{- define "edge.capacity" -}}
{{- $capacity := toString ((.Values.config).node).capacity -}}
{{- range .Values.extraEnv -}}
  {{- if and (eq (toString .name) "EDGE_NODE_CAPACITY") .value -}}{{- $capacity = toString .value -}}{{- end -}}
{{- end -}}
{{- if regexMatch "^[0-9.]" $capacity -}}
  {{- $separators := ternary "[.,_ ]" "[_ ]" (regexMatch "^[0-9]+([.,][0-9]{3})+$" $capacity) -}}
  {{- $capacity = regexReplaceAll $separators $capacity "" | replace "," "." | upper | replace "K" "k" -}}
{{ include "edge.quantity" $capacity | float64 | int64 }}
{{- end -}}
{{- end -}}

{{/* What `auto` means for nginx: the CPU that viewers at 1 Mb/s use (docs/sizing.md), and 64 KiB for the connections of each,
which suffices with TLS. An autoscaler by CPU needs a lower request, so that it adds pods before they are full. */}}
{{- define "edge.nginxAmounts" -}}
{{- $viewers := include "edge.capacity" . | int64 -}}
{{- $mib := max 128 (add 64 (div $viewers 16)) -}}
{{- $perThousand := ternary 330 640 (empty ((.Values.public).tls).secretName) -}}
{{- if and .Values.autoscaling.enabled (eq .Values.autoscaling.type "cpu") -}}{{- $perThousand = 100 -}}{{- end -}}
requests:
  cpu: {{ div (sub $viewers 1000 | max 0 | mul $perThousand) 1000 | add 100 }}m
  memory: {{ $mib }}Mi
limits:
  memory: {{ max 512 (mul 2 $mib) }}Mi
{{- end -}}

{{/* What `auto` means for the edge container. The numbers of viewers and processes are those of edge/config/sizing.py. */}}
{{- define "edge.nodeAmounts" -}}
{{- $viewers := include "edge.capacity" . | int64 | max 1000 -}}
{{- $more := sub $viewers 1000 -}}
{{- $hasLargeCache := gt (include "edge.bytes" .Values.cache.volume.size | int64) 1073741824 -}}
{{- $millicores := 250 -}}
{{- $mib := ternary 512 608 (empty .Values.dns.servers) -}}
{{- if .Values.nginx.enabled -}}
  {{- /* Without a CPU limit of nginx the cores are not known here, so this is the greatest number of worker processes. */ -}}
  {{- $workers := divf $viewers 2000 | ceil | min 16 -}}
  {{- if not (include "edge.capacity" .) -}}
    {{- $limit := ((include "edge.nginxResources" . | fromYaml).limits).memory | default "8Gi" -}}
    {{- $workers = divf (include "edge.quantity" $limit) 536870912 | floor | min 16 | max 1 -}}
  {{- end -}}
  {{- with ((.Values.nginx.resources).limits).cpu -}}
    {{- $workers = divf (include "edge.quantity" . | ceil) 2 | ceil | min $workers | max 1 -}}
  {{- end -}}
  {{- $workers = ((.Values.config).node).workers | int64 | default $workers -}}
  {{- $millicores = add $millicores (div (mul 15 $more) 1000) -}}
  {{- $mib = add $mib (mul 64 (sub $workers 1)) (div $more 1024) -}}
{{- else -}}
  {{- /* One process has the connections. It uses at most one core, and serves at most 10,000 viewers. */ -}}
  {{- $millicores = add $millicores (div $more 10) | min 1000 -}}
  {{- $mib = add $mib (div (min $more 9000) 16) -}}
{{- end -}}
requests:
  cpu: {{ $millicores }}m
  memory: {{ $mib }}Mi
  ephemeral-storage: {{ ternary (include "edge.diskMiB" .) 256 $hasLargeCache }}Mi
limits:
  memory: {{ add $mib 256 }}Mi
{{- end -}}

{{/* The resources `given` in the value `name`, with the amounts of `auto` in place of that word. Kubernetes refuses a request
above its limit, so such an amount stops at the request or limit that the user has set. */}}
{{- define "edge.resolveAuto" -}}
{{- $given := .given | default dict -}}
{{- $resources := deepCopy $given -}}
{{- range $group, $opposite := dict "requests" "limits" "limits" "requests" -}}
  {{- if not (get $given $group) -}}{{- $_ := unset $resources $group -}}{{- end -}}
  {{- range $resource, $amount := get $given $group | default dict -}}
    {{- if eq (toString $amount) "auto" -}}
      {{- $amount = dig $group $resource "" $.auto -}}
      {{- if not $amount -}}
        {{- fail (printf "%s.%s.%s is auto, but only amounts whose default is auto can be: set an amount" $.name $group $resource) -}}
      {{- end -}}
      {{- $bound := get (get $given $opposite | default dict) $resource -}}
      {{- if and $bound (ne (toString $bound) "auto") -}}
        {{- $excess := subf (include "edge.quantity" $amount) (include "edge.quantity" $bound) -}}
        {{- if ternary (gt $excess 0.0) (lt $excess 0.0) (eq $group "requests") -}}{{- $amount = $bound -}}{{- end -}}
      {{- end -}}
      {{- $_ := set (get $resources $group) $resource $amount -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}

{{/* Resources of the nginx container. */}}
{{- define "edge.nginxResources" -}}
{{- include "edge.resolveAuto" (dict "name" "nginx.resources" "given" .Values.nginx.resources "auto" (include "edge.nginxAmounts" . | fromYaml)) -}}
{{- end -}}

{{/* Size limit of the emptyDir `cache`: `cache.volume.size`, and 64 MiB each for state.db and report.db. */}}
{{- define "edge.cacheVolumeMiB" -}}
{{ div (add (include "edge.bytes" .Values.cache.volume.size) 1048575) 1048576 | add 128 }}
{{- end -}}

{{/* `yes` if the volume `cache` is on the disk of the machine. */}}
{{- define "edge.cacheOnDisk" -}}
{{- if and (not .Values.cache.persistence.enabled) (ne .Values.cache.volume.medium "Memory") -}}yes{{- end -}}
{{- end -}}

{{/* The disk that a pod uses: its cache volume, and 256 MiB for logs and other volumes. */}}
{{- define "edge.diskMiB" -}}
{{- /* Without a cache, the volume has only state.db and report.db. */ -}}
{{- $volume := ternary (include "edge.cacheVolumeMiB" .) 128 (or .Values.cache.disk .Values.nginx.enabled) -}}
{{ ternary $volume 0 (ne (include "edge.cacheOnDisk" .) "") | add 256 }}
{{- end -}}

{{/* Resources of the edge container. Kubernetes evicts a pod that uses more disk than its containers' limits together, so the
limit is raised if the cache would not fit. */}}
{{- define "edge.resources" -}}
{{- $given := deepCopy (.Values.resources | default dict) -}}
{{- $limit := get ($given.limits | default dict) "ephemeral-storage" -}}
{{- $ofNginx := ternary (dig "limits" "ephemeral-storage" "" (include "edge.nginxResources" . | fromYaml)) "" .Values.nginx.enabled -}}
{{- if and (include "edge.cacheOnDisk" .) (or $limit $ofNginx) (ne (toString $limit) "auto") -}}
  {{- $mib := include "edge.diskMiB" . | int64 -}}
  {{- if lt (include "edge.bytes" ($limit | default "0") | int64) (mul $mib 1048576) -}}
    {{- $_ := set $given "limits" (merge (dict "ephemeral-storage" (printf "%dMi" $mib)) ($given.limits | default dict)) -}}
  {{- end -}}
{{- end -}}
{{- include "edge.resolveAuto" (dict "name" "resources" "given" $given "auto" (include "edge.nodeAmounts" . | fromYaml)) -}}
{{- end -}}
