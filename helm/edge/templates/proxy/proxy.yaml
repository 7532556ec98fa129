{{- include "edge.derive" . }}
{{- if include "edge.hasProxy" . }}
{{- $proxy := .Values.proxy -}}
{{- $byUs := dict "root" $ "component" "proxy" "name" (include "edge.proxyName" .) -}}
{{- $config := include "edge.haproxyConfig" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" $byUs | nindent 2 }}
data:
  haproxy.cfg: |
    {{- $config | nindent 4 | include "edge.trimEmptyLines" }}
---
# A controller uses the proxy on its own machine, so no other machine's loss can silence that connection.
apiVersion: v1
kind: Service
metadata:
  {{- $own := merge (dict) $proxy.serviceAnnotations (include "edge.useServiceAddress" . | fromYaml) }}
  {{- include "edge.metadata" (merge (dict "own" $own) $byUs) | nindent 2 }}
spec:
  type: ClusterIP
  {{- if include "edge.canPreferMachine" . }}
  trafficDistribution: PreferSameNode
  internalTrafficPolicy: Cluster
  {{- else }}
  internalTrafficPolicy: Local
  {{- end }}
  {{- with include "edge.families" . }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" $byUs | nindent 4 }}
  ports:
    - name: http-public
      port: 80
      targetPort: http-public
      protocol: TCP
      appProtocol: http
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "edge.metadata" $byUs | nindent 2 }}
spec:
  revisionHistoryLimit: {{ int .Values.revisionHistoryLimit }}
  minReadySeconds: 2
  # The new proxy of a machine is ready before the old one stops.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 0
  selector:
    matchLabels:
      {{- include "edge.selector" $byUs | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "edge.podLabels" $byUs | trim | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $config }}
        {{- with $proxy.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with include "edge.pullSecrets" . }}
      {{- trim . | nindent 6 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- range $field := list "nodeSelector" "tolerations" }}
      {{- with get $proxy $field }}
      {{ $field }}:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      containers:
        # Both listen at the same port. If one crashes, the other accepts all connections at once; Kubernetes would need seconds.
        {{- range $number := until 2 }}
        {{- $statsPort := add 8404 $number }}
        - name: haproxy-{{ $number }}
          image: {{ include "edge.imageOf" (dict "root" $ "image" $proxy.image) | quote }}
          imagePullPolicy: {{ $proxy.image.pullPolicy }}
          command: ["haproxy", "-W", "-db", "-f", "/etc/edge/proxy/haproxy.cfg"]
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: STATS_PORT
              value: {{ quote $statsPort }}
            - name: MACHINE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            {{- if $.Values.zones }}
            # From 1.35 on, Kubernetes gives a pod this label of its machine.
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
          ports:
            - name: http-stats-{{ $number }}
              containerPort: {{ $statsPort }}
              protocol: TCP
            {{- if eq $number 0 }}
            - name: http-public
              containerPort: 8080
              protocol: TCP
            {{- end }}
          readinessProbe:
            httpGet:
              path: /ready
              port: http-stats-{{ $number }}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /metrics?scope=global
              port: http-stats-{{ $number }}
            {{- include "edge.liveness" $ | nindent 12 }}
          resources:
            {{- toYaml $proxy.resources | nindent 12 }}
          securityContext:
            {{- toYaml $.Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/edge/proxy
              readOnly: true
        {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $byUs.name | quote }}
{{- end }}
