{{- include "edge.derive" . }}
{{- if include "edge.demoMonitoring" . }}
{{- $own := dict "root" $ "component" "prometheus" "name" (printf "%s-prometheus" (include "edge.fullname" .)) "port" 9090 -}}
{{- $files := dict "prometheus.yml" (include "edge.prometheusConfig" .) "alerts.yaml" (include "edge.ruleFile" .) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" $own | nindent 2 }}
data:
  {{- toYaml $files | nindent 2 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "edge.metadata" $own | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "edge.selector" $own | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "edge.podLabels" $own | trim | nindent 8 }}
      annotations:
        checksum/config: {{ toJson $files | sha256sum | quote }}
    spec:
      {{- include "edge.auxiliaryPod" . | trim | nindent 6 }}
      containers:
        - name: prometheus
          {{- include "edge.demoImage" $own | nindent 10 }}
          args:
            - --config.file=/etc/edge/prometheus/prometheus.yml
            - --storage.tsdb.path=/prometheus
            - --storage.tsdb.retention.time=12h
            - --storage.tsdb.retention.size=512MB
          ports:
            - name: http
              containerPort: {{ $own.port }}
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /-/ready
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /-/healthy
              port: http
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 50m, memory: 128Mi, ephemeral-storage: 64Mi}
            limits: {memory: 512Mi, ephemeral-storage: 1280Mi}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/edge/prometheus
              readOnly: true
            - name: data
              mountPath: /prometheus
            {{- if include "edge.metricsSecret" . }}
            - name: token
              mountPath: /etc/edge/metrics
              readOnly: true
            {{- end }}
      volumes:
        {{- with include "edge.metricsSecret" . }}
        - name: token
          secret:
            secretName: {{ quote . }}
        {{- end }}
        - name: config
          configMap:
            name: {{ $own.name | quote }}
        - name: data
          emptyDir:
            sizeLimit: 1Gi
---
{{ include "edge.demoService" $own }}
{{- if .Values.networkPolicy.enabled }}
{{- $nodes := include "edge.demoPods" (dict "root" $ "component" "node") }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "edge.metadata" $own | nindent 2 }}
spec:
  {{- include "edge.demoPods" $own | nindent 2 }}
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - from:
        - {{ include "edge.demoPods" (dict "root" $ "component" "grafana") | indent 10 | trim }}
        {{- with .Values.networkPolicy.adminFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - port: {{ $own.port }}
          protocol: TCP
  egress:
    - ports:
        - port: {{ int .Values.admin.port }}
          protocol: TCP
      {{- /* Selectors do not match pods in the network of their machine. */}}
      {{- if not .Values.hostNetwork }}
      to:
        - {{ $nodes | indent 10 | trim }}
      {{- end }}
    - ports:
        {{- include "edge.dnsPorts" . | trim | nindent 8 }}
---
# In addition to the policy of the nodes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "edge.metadata" (dict "root" $ "component" "scrape" "name" (printf "%s-scrape" (include "edge.fullname" .))) | nindent 2 }}
spec:
  {{- $nodes | nindent 2 }}
  policyTypes: ["Ingress"]
  ingress:
    - from:
        - {{ include "edge.demoPods" $own | indent 10 | trim }}
      ports:
        - port: {{ int .Values.admin.port }}
          protocol: TCP
{{- end }}
{{- end }}
