{{- include "edge.derive" . }}
{{- range .Zones }}
{{- $ := . }}
{{- $kubernetes := .Values.discovery.kubernetes.enabled -}}
{{- $byUs := dict "root" $ "component" "node" -}}
{{- $replicas := include "edge.replicas" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- $kept := ternary (dict "edge/replicas" "kept") dict (and .Values.autoscaling.enabled (ne $replicas "")) }}
  {{- include "edge.metadata" (merge (dict "name" (include "edge.zoneName" .) "own" $kept) $byUs) | nindent 2 }}
spec:
  serviceName: {{ include "edge.headless" . | quote }}
  {{- with $replicas }}
  replicas: {{ . }}
  {{- end }}
  podManagementPolicy: Parallel
  updateStrategy:
    {{- toYaml .Values.updateStrategy | nindent 4 }}
  minReadySeconds: {{ include "edge.minReadySeconds" . }}
  revisionHistoryLimit: {{ int .Values.revisionHistoryLimit }}
  selector:
    matchLabels:
      {{- include "edge.selector" $byUs | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "edge.podLabels" (merge (dict "extra" .Values.podLabels) $byUs) | trim | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: edge
        # Changed settings restart the pods, one after another.
        checksum/config: {{ printf "%s%s" (include "edge.toml" .) (ternary (.Files.Get "files/nginx.sh") "" .Values.nginx.enabled) | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "edge.placement" . | trim | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      serviceAccountName: {{ include "edge.serviceAccount" . | quote }}
      # If discovery needs the token, only the edge container mounts it.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with include "edge.pullSecrets" . }}
      {{- trim . | nindent 6 }}
      {{- end }}
      {{- if or .Values.nginx.enabled .Values.tuneTcp .Values.initContainers }}
      initContainers:
        {{- if .Values.tuneTcp }}
        {{- include "edge.tuneTcp" . | nindent 8 }}
        {{- end }}
        {{- if .Values.nginx.enabled }}
        {{- include "edge.nginxConfig" . | trim | nindent 8 }}
        {{- end }}
        {{- with .Values.initContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: edge
          image: {{ include "edge.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["run", "--config", "/etc/edge/config/edge.toml"]
          # `kubectl describe` then shows why the node has not started.
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            {{- include "edge.env" . | trim | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: udp-gossip
              containerPort: {{ int .Values.gossip.port }}
              protocol: UDP
              {{- with .Values.gossip.hostPort }}
              hostPort: {{ int . }}
              {{- end }}
            {{- if or .Values.gossip.backup.interface .Values.gossip.backup.advertise }}
            - name: udp-backup
              containerPort: {{ int .Values.gossip.backup.port }}
              protocol: UDP
            {{- end }}
            - name: http-admin
              containerPort: {{ int .Values.admin.port }}
              protocol: TCP
            {{- if include "edge.hasProxy" . }}
            - name: tcp-agent
              containerPort: {{ int .Values.proxy.agentPort }}
              protocol: TCP
            {{- end }}
            {{- if not .Values.nginx.enabled }}
            {{- include "edge.publicPort" . | trim | nindent 12 }}
            {{- end }}
            {{- if include "edge.http3" . }}
            # nginx has this port. It is listed here because updates would confuse it with the TCP port of the same number
            # if one container had both (kubernetes#105610).
            - name: udp-public
              containerPort: {{ int .Values.public.port }}
              protocol: UDP
              {{- if eq .Values.public.advertise "hostPort" }}
              hostPort: {{ int .Values.public.hostPort.port }}
              {{- end }}
            {{- end }}
          startupProbe:
            httpGet:
              path: /readyz
              port: http-admin
              {{- if .Values.admin.tls.secretName }}
              scheme: HTTPS
              {{- end }}
            {{- toYaml .Values.probes.startup | nindent 12 }}
          {{- with and (not .Values.nginx.enabled) (include "edge.publicReadiness" .) }}
          {{- . | nindent 10 }}
          {{- else }}
          readinessProbe:
            httpGet:
              path: /readyz
              port: http-admin
              {{- if .Values.admin.tls.secretName }}
              scheme: HTTPS
              {{- end }}
            {{- toYaml .Values.probes.readiness | nindent 12 }}
          {{- end }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: http-admin
              {{- if .Values.admin.tls.secretName }}
              scheme: HTTPS
              {{- end }}
            {{- include "edge.liveness" . | nindent 12 }}
          resources:
            {{- include "edge.resources" . | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/edge/config
              readOnly: true
            # Whole directories, not subPath: Kubernetes updates only these in a running pod when the Secret changes.
            - name: keys
              mountPath: /etc/edge/keys
              readOnly: true
            - name: admin
              mountPath: /etc/edge/admin
              readOnly: true
            {{- if .Values.public.tls.secretName }}
            - name: tls
              mountPath: /etc/edge/tls
              readOnly: true
            {{- end }}
            {{- if .Values.admin.tls.secretName }}
            - name: admin-tls
              mountPath: /etc/edge/admin-tls
              readOnly: true
            {{- end }}
            {{- if include "edge.signs" . }}
            # The node's private key. No other container mounts it.
            - name: identity
              mountPath: /var/lib/edge
            {{- end }}
            - name: cache
              mountPath: /var/cache/edge
            - name: tmp
              mountPath: /tmp
            {{- if $kubernetes }}
            - name: api-token
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
            {{- end }}
            {{- with include "edge.userMounts" . }}
            {{- trim . | nindent 12 }}
            {{- end }}
        {{- if .Values.nginx.enabled }}
        {{- include "edge.nginx" . | trim | nindent 8 }}
        {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "edge.volumes" . | trim | nindent 8 }}
  {{- if .Values.cache.persistence.enabled }}
  {{- include "edge.claims" . | trim | nindent 2 }}
  {{- end }}
{{- end }}
