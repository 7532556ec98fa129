{{- /* Helm renders this file first, and names it in the message of a mistake. */ -}}
{{- include "edge.derive" . -}}
{{- range .Zones -}}{{- include "edge.check" . -}}{{- end -}}
{{- include "edge.checkPodsStay" . -}}
