{{/* The JSON of a dashboard: (dict "root" $ "path" "dashboards/…"). If the runbooks have a web address, the alerts that panels
name link to them. */}}
{{- define "edge.dashboard" -}}
{{- $text := .root.Files.Get .path | trim -}}
{{- $url := .root.Values.monitoring.prometheusRule.runbookUrl -}}
{{- if regexMatch "^https?://" $url -}}
{{- $link := printf "[{alert}](%s)" $url | toRawJson | trimAll `"` | replace "$" "$$" | replace "{alert}" "${0}" -}}
{{- $text = regexReplaceAll `\bEdge[A-Z]\w+` $text $link -}}
{{- end -}}
{{- $text -}}
{{- end -}}
