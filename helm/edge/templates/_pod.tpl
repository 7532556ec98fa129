{{/* Scheduling, network and DNS of the StatefulSet's pods. */}}
{{- define "edge.placement" -}}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with .Values.schedulerName }}
schedulerName: {{ . | quote }}
{{- end }}
{{- if .Values.hostNetwork }}
hostNetwork: true
{{- end }}
dnsPolicy: {{ .Values.dnsPolicy | default (ternary "ClusterFirstWithHostNet" "ClusterFirst" .Values.hostNetwork) }}
{{- range $field := list "dnsConfig" "hostAliases" "nodeSelector" "affinity" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- if .Values.topologySpreadConstraints }}
topologySpreadConstraints:
  {{- toYaml .Values.topologySpreadConstraints | nindent 2 }}
{{- else if .Values.topologySpread.enabled }}
topologySpreadConstraints:
  {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  - topologyKey: {{ . }}
    maxSkew: {{ int $.Values.topologySpread.maxSkew }}
    whenUnsatisfiable: {{ $.Values.topologySpread.whenUnsatisfiable }}
    labelSelector:
      matchLabels:
        {{- include "edge.selector" (dict "root" $ "component" "node") | nindent 8 }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Init container that changes the pod's default routes. Kubernetes gives added capabilities only to root. */}}
{{- define "edge.tuneTcp" -}}
- name: tune-tcp
  image: {{ include "edge.image" . | quote }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  args: ["tune-tcp"]
  terminationMessagePolicy: FallbackToLogsOnError
  resources:
    {{- include "edge.resources" . | nindent 4 }}
  securityContext:
    runAsUser: 0
    runAsNonRoot: false
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities:
      drop: [ALL]
      add: [NET_ADMIN]
{{- end -}}

{{/* Times of the liveness probe. A container that hangs cannot use the pod's grace period, and its viewers wait meanwhile. */}}
{{- define "edge.liveness" -}}
{{- merge (dict) .Values.probes.liveness (dict "terminationGracePeriodSeconds" 5) | toYaml -}}
{{- end -}}

{{/* File mode of mounted Secrets: readable by the pod's group, or by all if the pod has no fsGroup. */}}
{{- define "edge.secretMode" -}}
{{- if .Values.podSecurityContext.fsGroup -}}0440{{- else -}}0444{{- end -}}
{{- end -}}

{{- define "edge.volumes" -}}
- name: config
  configMap:
    name: {{ include "edge.zoneName" . | quote }}
- name: keys
  secret:
    secretName: {{ include "edge.keysSecret" . | quote }}
    defaultMode: {{ include "edge.secretMode" . }}
- name: admin
  secret:
    secretName: {{ include "edge.adminSecret" . | quote }}
    defaultMode: {{ include "edge.secretMode" . }}
{{- with .Values.public.tls.secretName }}
- name: tls
  secret:
    secretName: {{ . | quote }}
    defaultMode: {{ include "edge.secretMode" $ }}
{{- end }}
{{- with .Values.admin.tls.secretName }}
- name: admin-tls
  secret:
    secretName: {{ . | quote }}
    defaultMode: {{ include "edge.secretMode" $ }}
{{- end }}
- name: tmp
  emptyDir:
    sizeLimit: 64Mi
{{- if include "edge.signs" . }}
- name: identity
  emptyDir:
    medium: Memory
    sizeLimit: 1Mi
{{- end }}
{{- if .Values.nginx.enabled }}
- name: nginx
  emptyDir:
    sizeLimit: 1Mi
{{- end }}
{{- if not .Values.cache.persistence.enabled }}
- name: cache
  emptyDir:
    sizeLimit: {{ include "edge.cacheVolumeMiB" . }}Mi
    {{- with .Values.cache.volume.medium }}
    medium: {{ . }}
    {{- end }}
{{- end }}
{{- if .Values.discovery.kubernetes.enabled }}
# The service-account token, mounted manually so that only one container gets it.
- name: api-token
  projected:
    defaultMode: {{ include "edge.secretMode" . }}
    sources:
      - serviceAccountToken:
          path: token
          expirationSeconds: 3607
      - configMap:
          name: kube-root-ca.crt
          items:
            - key: ca.crt
              path: ca.crt
      - downwardAPI:
          items:
            - path: namespace
              fieldRef:
                fieldPath: metadata.namespace
{{- end }}
{{- range $name, $source := .Values.mounts }}
{{- with $source }}
- name: mount-{{ $name }}
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "edge.claims" -}}
{{- $claim := .Values.cache.persistence -}}
persistentVolumeClaimRetentionPolicy:
  whenDeleted: {{ $claim.whenDeleted }}
  whenScaled: {{ $claim.whenScaled }}
volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      name: cache
      # This template is immutable in a StatefulSet, so it has no label that contains a version.
      labels:
        {{- include "edge.selector" (dict "root" . "component" "node") | nindent 8 }}
      {{- with $claim.annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      accessModes: {{ toJson $claim.accessModes }}
      {{- with $claim.storageClass }}
      storageClassName: {{ . | quote }}
      {{- end }}
      resources:
        requests:
          storage: {{ .Values.cache.volume.size | quote }}
{{- end -}}

{{/* Security and scheduling of the demo and test pods. */}}
{{- define "edge.auxiliaryPod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with include "edge.pullSecrets" . }}
{{ trim . }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The rule of a NetworkPolicy for ports with metrics: (dict "root" $ "ports" (list …)). */}}
{{- define "edge.adminIngress" -}}
# Prometheus and `helm test`.
- ports:
    {{- range .ports }}
    - port: {{ int . }}
      protocol: TCP
    {{- end }}
  from:
    - podSelector:
        matchLabels:
          {{- include "edge.selector" (dict "root" .root "component" "test") | nindent 10 }}
    {{- with .root.Values.networkPolicy.scrapeNamespaceLabels }}
    - namespaceSelector:
        matchLabels:
          {{- range $key, $value := . }}
          {{ $key }}: {{ $value | quote }}
          {{- end }}
    {{- end }}
    {{- with .root.Values.networkPolicy.adminFrom }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{- define "edge.dnsPorts" -}}
{{- range .Values.networkPolicy.dnsPorts }}
- port: {{ int . }}
  protocol: UDP
- port: {{ int . }}
  protocol: TCP
{{- end }}
{{- end -}}

{{/* Scale up immediately. Scale down one pod at a time, after all suspicions caused by the previous change have ended. */}}
{{- define "edge.scalingBehavior" -}}
scaleDown:
  stabilizationWindowSeconds: {{ int .Values.autoscaling.scaleDownStabilizationSeconds }}
  selectPolicy: Max
  policies:
    - type: Pods
      value: 1
      periodSeconds: {{ int .Values.autoscaling.scaleDownPeriodSeconds }}
scaleUp:
  stabilizationWindowSeconds: {{ int .Values.autoscaling.scaleUpStabilizationSeconds }}
{{- end -}}
