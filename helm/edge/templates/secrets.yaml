{{- include "edge.derive" . }}
{{- /* Upgrades look up the existing Secrets and keep their content, including keys that were rotated manually. `helm template`
and Argo CD cannot look them up: use existingSecret there. */ -}}
{{- $keys := printf "%s-keys" (include "edge.fullname" .) }}
{{- $held := lookup "v1" "Secret" .Release.Namespace $keys | default dict }}
{{- /* A release that changes to existingSecret keeps its own Secret too. Otherwise Helm could not roll back to a revision that
has it: the Secret stays because of its policy, and Helm refuses one that exists and is not in the current revision. */ -}}
{{- $isOwn := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $held) .Release.Name }}
{{- if or $isOwn (not .Values.gossip.existingSecret) }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" $keys "component" "keys" "own" (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
type: Opaque
# Not `data`: that field belongs to whoever has rotated the keys, and Helm 4 could not roll it back.
stringData:
  {{- $data := $held.data | default dict }}
  {{- if not (or .Values.gossip.existingSecret (get $data .Values.gossip.secretKey)) }}
  {{- $data = merge (dict .Values.gossip.secretKey (randBytes 32 | b64enc)) $data }}
  {{- end }}
  {{- range $name, $value := $data }}
  {{ $name }}: {{ $value | b64dec | quote }}
  {{- end }}
{{- end }}
---
{{- $token := include "edge.heldAdminToken" . }}
{{- if not .Values.admin.existingSecret }}
{{- $token = $token | default (randAlphaNum 40 | b64enc) }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.adminSecret" .) "component" "admin") | nindent 2 }}
type: Opaque
data:
  {{ .Values.admin.secretKey }}: {{ $token | quote }}
{{- end }}
{{- /* Each Prometheus gets the metrics token (edge/admin/tokens.py) in the namespace in which it looks for it. */ -}}
{{- $namespaces := ternary (list .Release.Namespace) list .Values.demo.monitoring.enabled }}
{{- range list .Values.monitoring.serviceMonitor .Values.monitoring.podMonitor }}
  {{- if .enabled }}{{ $namespaces = append $namespaces (.namespace | default $.Release.Namespace) }}{{ end }}
{{- end }}
{{- if and $token (not .Values.monitoring.existingSecret) }}
{{- range uniq $namespaces }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.metricsSecret" $) "namespace" . "component" "monitoring") | nindent 2 }}
type: Opaque
data:
  token: {{ $token | b64dec | trim | printf "edge metrics %s" | sha256sum | b64enc | quote }}
{{- end }}
{{- end }}
