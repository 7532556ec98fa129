{{- include "edge.derive" . }}
{{- range .Zones }}
{{- $ := . }}
{{- $name := include "edge.zoneName" . -}}
{{- $a := .Values.autoscaling -}}
{{- $metadata := include "edge.metadata" (dict "root" $ "name" $name "component" "node") -}}
{{- if and .Values.podDisruptionBudget.enabled (gt (int (include "edge.podsMin" .)) 1) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- $metadata | nindent 2 }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  # A pod that never becomes ready must not block the draining of a machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "edge.selector" (dict "root" $ "component" "node") | nindent 6 }}
{{- end }}
{{- if and $a.enabled (ne $a.type "keda") }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- /* In a change to KEDA, Helm creates the ScaledObject before it deletes this. KEDA's webhook would refuse that. */}}
  {{- $own := dict "validations.keda.sh/hpa-ownership" "false" }}
  {{- include "edge.metadata" (dict "root" $ "name" $name "component" "node" "own" $own) | nindent 2 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ $name | quote }}
  minReplicas: {{ int $a.minReplicas }}
  maxReplicas: {{ int $a.maxReplicas }}
  metrics:
    {{- if eq $a.type "cpu" }}
    # The containers that serve viewers; the higher usage counts. Sidecars do not.
    {{- range ternary (list "edge" "nginx") (list "edge") .Values.nginx.enabled }}
    - type: ContainerResource
      containerResource:
        name: cpu
        container: {{ . }}
        target:
          type: Utilization
          averageUtilization: {{ int $a.cpu.targetUtilization }}
    {{- end }}
    {{- else }}
    {{- toYaml $a.custom.metrics | nindent 4 }}
    {{- end }}
  behavior:
    {{- include "edge.scalingBehavior" . | nindent 4 }}
{{- end }}
{{- if and $a.enabled (eq $a.type "keda") }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  {{- $metadata | nindent 2 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ $name | quote }}
  minReplicaCount: {{ int $a.minReplicas }}
  maxReplicaCount: {{ int $a.maxReplicas }}
  pollingInterval: {{ int $a.keda.pollingInterval }}
  triggers:
    {{- with $a.keda.triggers }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    {{- include "edge.loadTriggers" . | trim | nindent 4 }}
    {{- end }}
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        {{- include "edge.scalingBehavior" . | nindent 8 }}
{{- end }}
{{- end }}
