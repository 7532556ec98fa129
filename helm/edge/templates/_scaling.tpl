{{/* Number of pods, and what an autoscaler measures. */}}

{{/* `replicas` of the StatefulSet; empty if only the autoscaler changes it. If the last revision had the field and the new one
has not, Kubernetes resets it to 1. So a release that gets an autoscaler keeps the field, with its current number of pods. */}}
{{- define "edge.replicas" -}}
{{- $a := .Values.autoscaling -}}
{{- if not $a.enabled -}}
{{ int .Values.replicas }}
{{- else -}}
  {{- $name := include "edge.zoneName" . -}}
  {{- $pods := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $scaler := dict -}}
  {{- if eq $a.type "keda" -}}
    {{- $scaler = lookup "keda.sh/v1alpha1" "ScaledObject" .Release.Namespace $name -}}
  {{- else -}}
    {{- $scaler = lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace $name -}}
  {{- end -}}
  {{- if and $scaler (not $pods) -}}
    {{- /* The StatefulSet was deleted with --cascade=orphan, and the new one adopts its pods. */ -}}
    {{- $count := int $a.minReplicas -}}
    {{- range (lookup "v1" "Pod" .Release.Namespace "").items -}}
      {{- if regexMatch (printf "^%s-[0-9]+$" $name) .metadata.name -}}
        {{- $count = regexFind "[0-9]+$" .metadata.name | add1 | max $count -}}
      {{- end -}}
    {{- end -}}
    {{- $count -}}
  {{- else -}}
    {{- include "edge.keptReplicas" (dict "pods" $pods "scaler" $scaler "least" $a.minReplicas) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* `replicas` of a StatefulSet `pods` that gets an autoscaler, or got it in an earlier revision; else empty. */}}
{{- define "edge.keptReplicas" -}}
{{- $kept := dig "metadata" "annotations" "edge/replicas" "" (.pods | default dict) -}}
{{- if and .pods (or (not .scaler) $kept) -}}
{{ max (int .pods.spec.replicas) (int .least) }}
{{- end -}}
{{- end -}}

{{/* `yes` if this revision changes a number of pods that Helm has not set. */}}
{{- define "edge.replicasConflict" -}}
{{- $pods := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "edge.zoneName" .) -}}
{{- $replicas := include "edge.replicas" . -}}
{{- if and $pods $replicas (ne (int $replicas) (int ($pods.spec).replicas)) -}}
  {{- range $pods.metadata.managedFields -}}
    {{- if and (ne .manager "helm") (hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas") -}}yes{{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* KEDA triggers by the load of the nodes, and by the viewers that planned events need. Load is viewers over capacity. */}}
{{- define "edge.loadTriggers" -}}
{{- $of := printf "namespace=%q,job=%q" .Release.Namespace .Release.Name -}}
{{- $needed := printf "max(edge_schedule_needed_streams{%s})" $of -}}
{{- with .Zone -}}
  {{- /* An event that names no zones is divided among all. */ -}}
  {{- $needed = printf "(max(edge_schedule_zone_needed_streams{%s,zone=%q}) or %s / %d)" $of . $needed (len $.Values.zones) -}}
  {{- $of = printf "%s,pod=~\"%s-[0-9]+\"" $of (include "edge.zoneName" $) -}}
{{- end -}}
{{- $keda := .Values.autoscaling.keda -}}
{{- $capacity := printf "(edge_safe_load_viewers{%s} > 0)" $of -}}
{{- range list (printf "sum(edge_streams{%s} / ignoring (binding) %s)" $of $capacity) (printf "%s / avg(%s)" $needed $capacity) }}
- type: prometheus
  metadata:
    serverAddress: {{ $keda.prometheusUrl | quote }}
    query: {{ . | squote }}
    threshold: {{ divf $keda.targetLoad 100 | quote }}
{{- end }}
{{- end -}}
