{{/* The alerts of files/alerts.yaml for this release, as a Prometheus rule file. Releases with one clusterId give their
alerts that as the label `job`, so that Alertmanager gets a fault of the cluster once. */}}
{{- define "edge.ruleFile" -}}
{{- $given := .Values.monitoring.prometheusRule -}}
{{- $release := printf "namespace=%q,job=%q" .Release.Namespace .Release.Name -}}
{{- $cluster := ternary (dict "job" .Values.clusterId) (dict) (not (empty .Values.clusterId)) -}}
groups:
  - name: {{ printf "edge-%s-%s" .Release.Namespace .Release.Name | quote }}
    rules:
      {{- range (first (.Files.Get "files/alerts.yaml" | fromYaml).groups).rules }}
      {{- if contains `job="edge"` .expr }}
      - alert: {{ .alert }}
        expr: {{ replace `job="edge"` $release .expr | quote }}
        for: {{ .for }}
        labels:
          {{- merge (dict) (default dict $given.alertLabels) $cluster .labels | toYaml | nindent 10 }}
        annotations:
          summary: {{ .annotations.summary | quote }}
          runbook_url: {{ replace "{alert}" .alert $given.runbookUrl | quote }}
      {{- end }}
      {{- end }}
      {{- with $given.extraRules }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end -}}
