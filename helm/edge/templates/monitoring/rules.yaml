{{- include "edge.derive" . }}
{{- $given := .Values.monitoring.prometheusRule }}
{{- if $given.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.fullname" .) "namespace" $given.namespace "component" "monitoring" "extra" $given.labels) | nindent 2 }}
spec:
  {{- include "edge.ruleFile" . | nindent 2 }}
{{- end }}
