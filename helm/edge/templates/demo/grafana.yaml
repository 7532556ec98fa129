{{- include "edge.derive" . }}
{{- if include "edge.demoMonitoring" . }}
{{- $own := dict "root" $ "component" "grafana" "name" (printf "%s-grafana" (include "edge.fullname" .)) "port" 3000 -}}
{{- $dashboards := "/etc/edge/dashboards" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" $own | nindent 2 }}
data:
  datasources.yaml: |
    apiVersion: 1
    datasources:
      - name: Prometheus
        uid: prometheus
        type: prometheus
        access: proxy
        url: http://{{ include "edge.fullname" . }}-prometheus:9090
        isDefault: true
        jsonData:
          timeInterval: 5s # the scrape interval, which limits the ranges of rates
  dashboards.yaml: |
    apiVersion: 1
    providers:
      - name: edge
        folder: Edge
        type: file
        updateIntervalSeconds: 30
        options:
          path: {{ $dashboards }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" (dict "root" $ "component" "dashboards" "name" (printf "%s-dashboards" (include "edge.fullname" .))) | nindent 2 }}
data:
  {{- /* Without indentation, because `kubectl apply` takes at most 256 KiB. */}}
  {{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
  {{ base $path }}: |-
    {{ include "edge.dashboard" (dict "root" $ "path" $path) | mustFromJson | toRawJson }}
  {{- end }}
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
    spec:
      {{- include "edge.auxiliaryPod" . | trim | nindent 6 }}
      containers:
        - name: grafana
          {{- include "edge.demoImage" $own | nindent 10 }}
          env:
            # Everybody can look. There is no user and no way to log in.
            - {name: GF_AUTH_ANONYMOUS_ENABLED, value: "true"}
            - {name: GF_AUTH_ANONYMOUS_ORG_ROLE, value: Viewer}
            - {name: GF_AUTH_BASIC_ENABLED, value: "false"}
            - {name: GF_AUTH_DISABLE_LOGIN_FORM, value: "true"}
            - {name: GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION, value: "true"}
            - {name: GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH, value: {{ $dashboards }}/match-overview.json}
            # Neither Grafana nor its page contacts other sites.
            - {name: GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES, value: "false"}
            - {name: GF_ANALYTICS_CHECK_FOR_UPDATES, value: "false"}
            - {name: GF_ANALYTICS_REPORTING_ENABLED, value: "false"}
            - {name: GF_NEWS_NEWS_FEED_ENABLED, value: "false"}
            - {name: GF_PLUGINS_PLUGIN_ADMIN_ENABLED, value: "false"}
            - {name: GF_PLUGINS_PREINSTALL_DISABLED, value: "true"}
            - {name: GF_PLUGINS_PUBLIC_KEY_RETRIEVAL_DISABLED, value: "true"}
            - {name: GF_SECURITY_DISABLE_GRAVATAR, value: "true"}
            - {name: GF_SNAPSHOTS_EXTERNAL_ENABLED, value: "false"}
          ports:
            - name: http
              containerPort: {{ $own.port }}
              protocol: TCP
          # Grafana opens its port after it has created its database, which takes minutes on a slow disk.
          startupProbe:
            tcpSocket:
              port: http
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet:
              path: /api/health
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            tcpSocket:
              port: http
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 192Mi, ephemeral-storage: 64Mi}
            limits: {memory: 1Gi, ephemeral-storage: 640Mi}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            {{- range list "datasources" "dashboards" }}
            - name: provisioned-{{ . }}
              mountPath: /etc/grafana/provisioning/{{ . }}
              readOnly: true
            {{- end }}
            - name: dashboards
              mountPath: {{ $dashboards }}
              readOnly: true
            - name: data
              mountPath: /var/lib/grafana
            - name: tmp
              mountPath: /tmp
      volumes:
        {{- range list "datasources" "dashboards" }}
        - name: provisioned-{{ . }}
          configMap:
            name: {{ $own.name | quote }}
            items:
              - {key: {{ . }}.yaml, path: edge.yaml}
        {{- end }}
        - name: dashboards
          configMap:
            name: {{ include "edge.fullname" . }}-dashboards
        {{- range list "data" "tmp" }}
        - name: {{ . }}
          emptyDir:
            sizeLimit: 256Mi
        {{- end }}
---
{{ include "edge.demoService" $own }}
{{- if .Values.networkPolicy.enabled }}
---
# Policies do not apply to `kubectl port-forward`.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "edge.metadata" $own | nindent 2 }}
spec:
  {{- include "edge.demoPods" $own | nindent 2 }}
  policyTypes: ["Ingress", "Egress"]
  {{- with .Values.networkPolicy.adminFrom }}
  ingress:
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - port: {{ $own.port }}
          protocol: TCP
  {{- end }}
  egress:
    - to:
        - {{ include "edge.demoPods" (dict "root" $ "component" "prometheus") | indent 10 | trim }}
      ports:
        - port: 9090
          protocol: TCP
    - ports:
        {{- include "edge.dnsPorts" . | trim | nindent 8 }}
{{- end }}
{{- end }}
