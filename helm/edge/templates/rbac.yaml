{{- include "edge.derive" . }}
{{- $kubernetes := .Values.discovery.kubernetes -}}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.serviceAccount" .) "component" "node" "own" .Values.serviceAccount.annotations) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
{{- if and .Values.rbac.create $kubernetes.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.fullname" .) "component" "node") | nindent 2 }}
rules:
  # Seeds, zones, and deleted pods, which are then known to be dead.
  - apiGroups: ["discovery.k8s.io"]
    resources: ["endpointslices"]
    verbs: ["get", "list", "watch"]
  {{- if $kubernetes.events }}
  # Events about a pod's own state.
  - apiGroups: [""]
    resources: ["events"]
    verbs: ["create"]
  {{- end }}
  {{- with include "edge.ordersConfigMap" . }}
  # Scheduled events, origins, CDNs and overrides.
  - apiGroups: [""]
    resources: ["configmaps"]
    resourceNames: [{{ . | quote }}]
    verbs: ["get", "update"]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.fullname" .) "component" "node") | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "edge.fullname" . | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include "edge.serviceAccount" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- if $kubernetes.nodeLabels }}
{{- $clusterWide := printf "%s-%s-nodes" .Release.Namespace (include "edge.fullname" .) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterWide | quote }}
  labels:
    {{- include "edge.labels" (dict "root" $ "component" "node") | trim | nindent 4 }}
  {{- include "edge.annotations" (dict "root" $) | indent 2 }}
rules:
  - apiGroups: [""]
    resources: ["nodes"]
    verbs: ["get"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterWide | quote }}
  labels:
    {{- include "edge.labels" (dict "root" $ "component" "node") | trim | nindent 4 }}
  {{- include "edge.annotations" (dict "root" $) | indent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $clusterWide | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include "edge.serviceAccount" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- end }}
