{{- include "edge.derive" . }}
{{- if .Values.demo.viewers.count }}
{{- $name := printf "%s-viewers" (include "edge.fullname" .) -}}
{{- $byUs := dict "root" $ "component" "viewers" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "edge.metadata" (merge (dict "name" $name) $byUs) | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "edge.selector" $byUs | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "edge.podLabels" $byUs | trim | nindent 8 }}
    spec:
      {{- include "edge.auxiliaryPod" . | trim | nindent 6 }}
      containers:
        - name: viewers
          image: {{ include "edge.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # They start at the client Service and follow its redirects, as players do.
          args:
            - demo-viewers
            - --viewers={{ int .Values.demo.viewers.count }}
            - --node=any=http://{{ include "edge.fullname" . }}:{{ int .Values.service.port }}
          resources:
            {{- toYaml .Values.demo.viewers.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "edge.metadata" (merge (dict "name" $name) $byUs) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "edge.selector" $byUs | nindent 6 }}
  policyTypes: ["Ingress"] # none is allowed
{{- end }}
{{- end }}
