{{/* `yes` if the release has its own Prometheus and Grafana, else empty. */}}
{{- define "edge.demoMonitoring" -}}
{{- if .Values.demo.monitoring.enabled -}}yes{{- end -}}
{{- end -}}

{{/* The image of a container: (dict "root" $ "component" "grafana"). */}}
{{- define "edge.demoImage" -}}
{{- $image := (get .root.Values.demo.monitoring .component).image -}}
image: {{ include "edge.imageOf" (dict "root" .root "image" (merge (dict) $image (dict "registry" ""))) | quote }}
imagePullPolicy: {{ $image.pullPolicy | default "IfNotPresent" }}
{{- end -}}

{{/* The Service of Prometheus or Grafana: (dict "root" $ "component" "grafana" "name" … "port" 3000). */}}
{{- define "edge.demoService" -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "edge.metadata" . | nindent 2 }}
spec:
  type: ClusterIP
  {{- with include "edge.oneFamily" .root }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" . | nindent 4 }}
  ports:
    - name: http
      port: {{ .port }}
      targetPort: http
      protocol: TCP
      appProtocol: http
{{- end -}}

{{/* The pods of a component of this release, in a NetworkPolicy: (dict "root" $ "component" "grafana"). */}}
{{- define "edge.demoPods" -}}
podSelector:
  matchLabels:
    {{- include "edge.selector" . | nindent 4 }}
{{- end -}}

{{/* prometheus.yml. The headless Service has an SRV record for each pod, ready or not, so Prometheus needs no access to the
Kubernetes API. Targets get the labels that a ServiceMonitor would give them. */}}
{{- define "edge.prometheusConfig" -}}
global:
  scrape_interval: 5s
  evaluation_interval: 15s
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: {{ .Release.Name | quote }}
    {{- if .Values.admin.tls.secretName }}
    scheme: https
    # The certificate need not cover the names of the pods.
    tls_config:
      insecure_skip_verify: true
    {{- end }}
    {{- if include "edge.metricsSecret" . }}
    authorization:
      credentials_file: /etc/edge/metrics/token
    {{- end }}
    dns_sd_configs:
      - names: [{{ printf "_http-admin._tcp.%s.%s.svc.%s" (include "edge.headless" .) .Release.Namespace .Values.clusterDomain | quote }}]
        refresh_interval: 5s
    relabel_configs:
      - target_label: namespace
        replacement: {{ .Release.Namespace | quote }}
      - target_label: pod
        source_labels: [__address__]
        regex: ([^.]+)\..*
{{- end -}}
