{{- include "edge.derive" . }}
{{- with include "edge.ordersConfigMap" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" . "component" "orders") | nindent 2 }}
# No `data`: the pods write operators' orders there, and an upgrade or a rollback must leave them alone.
{{- end }}
