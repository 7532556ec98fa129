{{- include "edge.derive" . }}
{{- /* A hook that lets Helm 4 set the number of pods after others have changed it; see files/disown.py. Each revision has it
for rollbacks, because nobody knows yet what will have happened by then. An upgrade runs it only if it would have a conflict.
Without a cluster, as for `helm template` and Argo CD, `lookup` returns no list, and there is no hook. */ -}}
{{- $isHelm4 := semverCompare ">=4.0.0-0" .Capabilities.HelmVersion.Version -}}
{{- if and $isHelm4 .Values.rbac.create (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
{{- $name := printf "%s-disown" (include "edge.fullname" .) -}}
{{- $sets := list -}}
{{- $events := "pre-rollback" -}}
{{- range .Zones -}}
  {{- $sets = append $sets (include "edge.zoneName" .) -}}
  {{- if include "edge.replicasConflict" . -}}{{- $events = "pre-upgrade,pre-rollback" -}}{{- end -}}
{{- end -}}
{{- $hook := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" -}}
{{- $byUs := dict "root" $ "name" $name "component" "disown" -}}
{{- $metadata := include "edge.metadata" (merge (dict "own" $hook) $byUs) -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
rules:
  - apiGroups: ["apps"]
    resources: ["statefulsets"]
    resourceNames: {{ toJson $sets }}
    verbs: ["get", "patch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ $name | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- $metadata | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "edge.selector" $byUs | nindent 6 }}
  policyTypes: ["Ingress", "Egress"]
  egress:
    - ports:
        {{- range .Values.networkPolicy.apiServerPorts }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
{{- end }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "edge.metadata" (merge (dict "own" (merge (dict "helm.sh/hook-weight" "1") $hook)) $byUs) | nindent 2 }}
spec:
  {{- toYaml (set (include "edge.auxiliaryPod" $ | fromYaml) "automountServiceAccountToken" true) | nindent 2 }}
  serviceAccountName: {{ $name | quote }}
  restartPolicy: Never
  activeDeadlineSeconds: 120
  containers:
    - name: disown
      image: {{ include "edge.image" $ | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: {{ concat (list "python3" "-c" (.Files.Get "files/disown.py") .Release.Namespace) $sets | toJson }}
      resources:
        {{- toYaml .Values.tests.resources | nindent 8 }}
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
{{- end }}
