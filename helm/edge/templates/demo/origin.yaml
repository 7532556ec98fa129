{{- include "edge.derive" . }}
{{- if .Values.demo.origin.enabled }}
{{- $name := printf "%s-origin" (include "edge.fullname" .) -}}
{{- $byUs := dict "root" $ "component" "origin" -}}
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
        - name: origin
          image: {{ include "edge.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["origin", "--bind", "{{ include "edge.anyAddress" . }}:{{ int .Values.demo.origin.port }}"]
          ports:
            - name: http-origin
              containerPort: {{ int .Values.demo.origin.port }}
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /live/main.m3u8
              port: http-origin
            periodSeconds: 2
          livenessProbe:
            tcpSocket:
              port: http-origin
            periodSeconds: 10
          resources:
            {{- toYaml .Values.demo.origin.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "edge.metadata" (merge (dict "name" $name) $byUs) | nindent 2 }}
spec:
  type: ClusterIP
  {{- with include "edge.oneFamily" . }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" $byUs | nindent 4 }}
  ports:
    - name: http-origin
      port: {{ int .Values.demo.origin.port }}
      targetPort: http-origin
      protocol: TCP
      appProtocol: http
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
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "edge.selector" (dict "root" $ "component" "node") | nindent 14 }}
      ports:
        - port: {{ int .Values.demo.origin.port }}
          protocol: TCP
{{- end }}
{{- end }}
