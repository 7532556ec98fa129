{{- include "edge.derive" . }}
{{- $given := .Values.monitoring.dashboards }}
{{- if $given.enabled }}
{{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
{{- $title := base $path | trimSuffix ".json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (printf "%s-%s" (include "edge.fullname" $) $title) "namespace" $given.namespace "component" "monitoring" "extra" $given.labels "own" (dict $given.folderAnnotation $given.folder)) | nindent 2 }}
data:
  {{ base $path }}: |-
    {{- include "edge.dashboard" (dict "root" $ "path" $path) | nindent 4 }}
{{- end }}
{{- end }}
