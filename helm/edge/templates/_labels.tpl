{{/* Labels. Values are quoted, because a release may be named true or 123. Arguments: (dict "root" $ "component" "…").
With the context of a zone as the root, they also name that zone. */}}

{{- define "edge.selector" -}}
app.kubernetes.io/name: {{ include "edge.name" .root | quote }}
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .component | quote }}
{{- with .root.Zone }}
edge/zone: {{ quote . }}
{{- end }}
{{- end -}}

{{- define "edge.labels" -}}
{{- $own := include "edge.selector" . | fromYaml -}}
{{- $_ := set $own "app.kubernetes.io/version" (.root.Chart.AppVersion | toString) -}}
{{- $_ := set $own "app.kubernetes.io/managed-by" .root.Release.Service -}}
{{- $_ := set $own "app.kubernetes.io/part-of" "edge" -}}
{{- $_ := set $own "helm.sh/chart" (printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" | trunc 63) -}}
{{- range $key, $value := merge $own (default dict .extra) .root.Values.commonLabels }}
{{ $key }}: {{ $value | quote }}
{{- end -}}
{{- end -}}

{{/* Labels of pods. They have no chart version, because a new version would then restart the pods. */}}
{{- define "edge.podLabels" -}}
{{- $own := include "edge.selector" . | fromYaml -}}
{{- $_ := set $own "app.kubernetes.io/part-of" "edge" -}}
{{- range $key, $value := merge $own (default dict .extra) .root.Values.commonLabels }}
{{ $key }}: {{ $value | quote }}
{{- end -}}
{{- end -}}

{{/* Annotations of an object, if there are any: (dict "root" $ "own" (dict …)). */}}
{{- define "edge.annotations" -}}
{{- $all := merge (dict) (default dict .own) .root.Values.commonAnnotations -}}
{{- if $all }}
annotations:
  {{- range $key, $value := $all }}
  {{ $key }}: {{ $value | quote }}
  {{- end }}
{{- end -}}
{{- end -}}

{{/* Metadata of an object: (dict "root" $ "name" … "component" … "own" annotations "namespace" … "extra" labels). */}}
{{- define "edge.metadata" -}}
name: {{ .name | quote }}
namespace: {{ .namespace | default .root.Release.Namespace | quote }}
labels:
  {{- include "edge.labels" . | trim | nindent 2 }}
{{- include "edge.annotations" . }}
{{- end -}}

{{- define "edge.families" -}}
{{- with .Values.service.ipFamilyPolicy }}
ipFamilyPolicy: {{ . }}
{{- end }}
{{- with .Values.service.ipFamilies }}
ipFamilies: {{ toJson . }}
{{- end }}
{{- end -}}

{{/* Address family of Services for traffic between pods, which use only their first address. Kubernetes refuses another first
family for an existing Service, so one that the values name stays. */}}
{{- define "edge.oneFamily" -}}
{{- $families := .Values.service.ipFamilies -}}
{{- if and $families (ne (first $families) .Values.ipFamily) -}}
{{ include "edge.families" . }}
{{- else if or $families .Values.service.ipFamilyPolicy -}}
ipFamilyPolicy: SingleStack
{{- with $families }}
ipFamilies: [{{ first . }}]
{{- end }}
{{- end -}}
{{- end -}}

{{- define "edge.pullSecrets" -}}
{{- with concat .Values.imagePullSecrets .Values.global.imagePullSecrets | uniq }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Removes spaces from empty lines. */}}
{{- define "edge.trimEmptyLines" -}}
{{- regexReplaceAll "(?m)^ +$" . "" -}}
{{- end -}}
