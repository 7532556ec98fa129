{{/* nginx runs in front of the node: it serves cache hits and forwards misses to the node over loopback. */}}

{{/* Folder on the volume `cache` that nginx and the node share. */}}
{{- define "edge.nginxFolder" -}}
/var/cache/edge/nginx
{{- end -}}

{{/* The port for viewers. nginx has it, or the edge container if nginx is disabled. */}}
{{- define "edge.publicPort" -}}
- name: http-public
  containerPort: {{ int .Values.public.port }}
  protocol: TCP
  {{- if eq .Values.public.advertise "hostPort" }}
  hostPort: {{ int .Values.public.hostPort.port }}
  {{- end }}
{{- end -}}

{{/* The readiness probe of the container with that port. GKE takes the path of its health check from it, and otherwise checks `/`,
which goes to the origin. Empty without an Ingress, and for a pod without capacity, which would not pass it. */}}
{{- define "edge.publicReadiness" -}}
{{- $hasCapacity := ne (toString ((.Values.config).node).capacity) "0" -}}
{{- if and .Values.ingress.enabled $hasCapacity -}}
readinessProbe:
  httpGet:
    path: /v1/ready
    port: http-public
    scheme: {{ include "edge.scheme" . | upper }}
  {{- toYaml .Values.probes.readiness | nindent 2 }}
{{- end -}}
{{- end -}}

{{/* `yes` if viewers can use HTTP/3, else empty. */}}
{{- define "edge.http3" -}}
{{- if and .Values.nginx.enabled (dig "nginx" "http3" false .Values.config) -}}yes{{- end -}}
{{- end -}}

{{/* The port of a Service for HTTP/3: (dict "root" $ "port" 443 "nodePort" 0), with the numbers of the TCP port. */}}
{{- define "edge.http3Port" -}}
{{- if include "edge.http3" .root -}}
- name: udp-public
  port: {{ int .port }}
  targetPort: udp-public
  protocol: UDP
  {{- with .nodePort }}
  nodePort: {{ int . }}
  {{- end }}
{{- end -}}
{{- end -}}

{{/* Init container that writes the nginx configuration from the node's settings. */}}
{{- define "edge.nginxConfig" -}}
- name: nginx-config
  image: {{ include "edge.image" . | quote }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  args: ["nginx-config", "--config", "/etc/edge/config/edge.toml", "--to", "/etc/edge/nginx/nginx.conf"]
  terminationMessagePolicy: FallbackToLogsOnError
  env:
    {{- include "edge.env" . | trim | nindent 4 }}
    {{- with .Values.extraEnv }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.extraEnvFrom }}
  envFrom:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  # Those of nginx, because the command sizes nginx by the limits of its own container.
  resources:
    {{- include "edge.nginxResources" . | nindent 4 }}
  securityContext:
    {{- toYaml .Values.securityContext | nindent 4 }}
  volumeMounts:
    - name: config
      mountPath: /etc/edge/config
      readOnly: true
    - name: nginx
      mountPath: /etc/edge/nginx
{{- end -}}

{{- define "edge.nginx" -}}
{{- $tls := .Values.public.tls -}}
{{- $files := ternary (list (printf "/etc/edge/tls/%s" $tls.certKey) (printf "/etc/edge/tls/%s" $tls.keyKey)) list (ne $tls.secretName "") -}}
{{- $drain := include "edge.number" (list . "node" "drain_s" 0.5) -}}
- name: nginx
  image: {{ include "edge.imageOf" (dict "root" . "image" .Values.nginx.image) | quote }}
  imagePullPolicy: {{ .Values.nginx.image.pullPolicy }}
  command: {{ concat (list "/bin/sh" "/etc/edge/config/nginx.sh" "/etc/edge/nginx/nginx.conf" (include "edge.nginxFolder" .)) $files | toJson }}
  terminationMessagePolicy: FallbackToLogsOnError
  env:
    # nginx keeps serving while the node drains, and stops after the node has left the cluster.
    - name: LEAVE_AFTER_S
      value: {{ addf $drain 0.5 | quote }}
    - name: CLOSE_S
      value: {{ maxf 2 $drain | quote }}
  ports:
    {{- include "edge.publicPort" . | trim | nindent 4 }}
  {{- with include "edge.publicReadiness" . }}
  {{- . | nindent 2 }}
  {{- end }}
  livenessProbe:
    tcpSocket:
      port: http-public
    {{- include "edge.liveness" . | nindent 4 }}
  resources:
    {{- include "edge.nginxResources" . | nindent 4 }}
  securityContext:
    {{- toYaml .Values.securityContext | nindent 4 }}
  volumeMounts:
    - name: config
      mountPath: /etc/edge/config
      readOnly: true
    - name: nginx
      mountPath: /etc/edge/nginx
      readOnly: true
    {{- if $tls.secretName }}
    - name: tls
      mountPath: /etc/edge/tls
      readOnly: true
    {{- end }}
    - name: cache
      mountPath: /var/cache/edge
{{- end -}}
