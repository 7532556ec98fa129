{{/* Names. The name of a Service starts with a letter (RFC 1035). That of a StatefulSet has at most 52 characters, because
Kubernetes appends 11 characters and uses the result as a label, which is limited to 63. */}}

{{- define "edge.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "edge.fullname" -}}
{{- $raw := .Values.fullnameOverride -}}
{{- if not $raw -}}
  {{- $name := default .Chart.Name .Values.nameOverride -}}
  {{- if contains $name .Release.Name -}}
    {{- $raw = .Release.Name -}}
  {{- else -}}
    {{- $raw = printf "%s-%s" .Release.Name $name -}}
    {{- if not (regexMatch "^[a-z]" $raw) -}}
      {{- $raw = printf "%s-%s" $name .Release.Name -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $full := regexReplaceAll "[^a-z0-9-]" (lower $raw) "-" -}}
{{- if not (regexMatch "^[a-z]" $full) -}}
  {{- $full = printf "edge-%s" $full -}}
{{- end -}}
{{- /* Shortened or corrected names get a hash, so that two different names stay different. */ -}}
{{- if or (gt (len $full) 52) (contains "." $raw) -}}
  {{- $full = printf "%s-%s" ($full | trunc 43 | trimSuffix "-") ($raw | sha256sum | trunc 8) -}}
{{- end -}}
{{- $full | trimSuffix "-" -}}
{{- end -}}

{{- define "edge.headless" -}}
{{ include "edge.fullname" . }}-headless
{{- end -}}

{{- define "edge.keysSecret" -}}
{{ .Values.gossip.existingSecret | default (printf "%s-keys" (include "edge.fullname" .)) }}
{{- end -}}

{{/* Name of a node in the cluster: that of the pod, after the release's prefix. */}}
{{- define "edge.nodeName" -}}
{{ .Values.nodeNamePrefix }}$(EDGE_POD_NAME)
{{- end -}}

{{- define "edge.adminSecret" -}}
{{ .Values.admin.existingSecret | default (printf "%s-admin" (include "edge.fullname" .)) }}
{{- end -}}

{{/* The admin token in the cluster, in base64; empty if there is none yet, or if Helm cannot look it up. */}}
{{- define "edge.heldAdminToken" -}}
{{ dig "data" .Values.admin.secretKey "" (lookup "v1" "Secret" .Release.Namespace (include "edge.adminSecret" .) | default dict) }}
{{- end -}}

{{/* The Secret with the token for Prometheus; empty if there is none. */}}
{{- define "edge.metricsSecret" -}}
{{- if .Values.monitoring.existingSecret -}}
{{ .Values.monitoring.existingSecret }}
{{- else if or (not .Values.admin.existingSecret) (include "edge.heldAdminToken" .) -}}
{{ printf "%s-%s-metrics" (include "edge.fullname" .) .Release.Namespace }}
{{- end -}}
{{- end -}}

{{/* The ConfigMap for operators' orders; empty if there is none. */}}
{{- define "edge.ordersConfigMap" -}}
{{- $kubernetes := .Values.discovery.kubernetes -}}
{{- if and $kubernetes.enabled (dig "orders" true $kubernetes) -}}{{ include "edge.fullname" . }}-orders{{- end -}}
{{- end -}}

{{- define "edge.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{ .Values.serviceAccount.name | default (include "edge.fullname" .) }}
{{- else -}}
{{ .Values.serviceAccount.name | default "default" }}
{{- end -}}
{{- end -}}

{{/* Cluster id. It uses the pod's actual namespace, so that manifests applied to another namespace get another id. */}}
{{- define "edge.cluster" -}}
{{- .Values.clusterId | default (printf "$(EDGE_KUBERNETES_NAMESPACE)/%s" .Release.Name) -}}
{{- end -}}

{{/* The cluster id for display. */}}
{{- define "edge.clusterShown" -}}
{{ include "edge.cluster" . | replace "$(EDGE_KUBERNETES_NAMESPACE)" .Release.Namespace }}
{{- end -}}

{{/* The name of an image: (dict "root" $ "image" (dict "registry" … "repository" … "tag" … "digest" …)). */}}
{{- define "edge.imageOf" -}}
{{- $registry := .root.Values.global.imageRegistry | default .image.registry -}}
{{- $name := ternary (printf "%s/%s" $registry .image.repository) .image.repository (ne $registry "") -}}
{{- if .image.digest -}}
{{ $name }}@{{ .image.digest }}
{{- else -}}
{{ $name }}:{{ .image.tag | default .root.Chart.AppVersion }}
{{- end -}}
{{- end -}}

{{- define "edge.image" -}}
{{ include "edge.imageOf" (dict "root" . "image" .Values.image) }}
{{- end -}}
