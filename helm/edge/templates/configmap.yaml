{{- include "edge.derive" . }}
{{- range .Zones }}
{{- $ := . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.zoneName" .) "component" "node") | nindent 2 }}
data:
  edge.toml: |
    {{- include "edge.toml" . | trim | nindent 4 | include "edge.trimEmptyLines" }}
  {{ include "edge.servicesFile" . }}: |
    {{- include "edge.services" . | trim | nindent 4 | include "edge.trimEmptyLines" }}
  {{- with include "edge.earlierServicesFiles" . | fromJson }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with include "edge.places" . }}
  places.txt: |
    {{- trim . | nindent 4 }}
  {{- end }}
  {{- if .Values.dns.servers }}
  records.zone: {{ join "\n" .Values.dns.records | quote }}
  {{- end }}
  {{- if .Values.nginx.enabled }}
  nginx.sh: |
    {{- .Files.Get "files/nginx.sh" | trim | nindent 4 | include "edge.trimEmptyLines" }}
  {{- end }}
{{- end }}
