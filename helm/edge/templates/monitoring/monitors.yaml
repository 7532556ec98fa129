{{- include "edge.derive" . }}
{{- $monitoring := .Values.monitoring -}}
{{- range $kind := list "ServiceMonitor" "PodMonitor" }}
{{- $given := get $monitoring (ternary "serviceMonitor" "podMonitor" (eq $kind "ServiceMonitor")) }}
{{- if $given.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.fullname" $) "namespace" $given.namespace "component" "monitoring" "extra" $given.labels) | nindent 2 }}
spec:
  # The alerts select by job, so the job is the name of the release with either kind of monitor.
  jobLabel: app.kubernetes.io/instance
  namespaceSelector:
    matchNames: [{{ $.Release.Namespace | quote }}]
  selector:
    matchLabels:
      {{- include "edge.selector" (dict "root" $ "component" (ternary "headless" "node" (eq $kind "ServiceMonitor"))) | nindent 6 }}
  {{ ternary "endpoints" "podMetricsEndpoints" (eq $kind "ServiceMonitor") }}:
    - port: http-admin
      path: /metrics
      {{- if $.Values.admin.tls.secretName }}
      scheme: https
      # Prometheus connects to addresses, which the certificate does not cover.
      tlsConfig:
        insecureSkipVerify: true
      {{- end }}
      {{- with include "edge.metricsSecret" $ }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      interval: {{ $given.interval }}
      scrapeTimeout: {{ $given.scrapeTimeout }}
      {{- with $given.relabelings }}
      relabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $given.metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
