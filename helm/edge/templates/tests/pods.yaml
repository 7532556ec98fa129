{{- include "edge.derive" . }}
{{- if .Values.tests.enabled }}
{{- $name := include "edge.fullname" . -}}
{{- $byUs := dict "root" $ "component" "test" -}}
{{- range $check := list "members" "route" "purge" }}
{{- $asksProxy := and (eq $check "route") (include "edge.usesProxy" $) (include "edge.canPreferMachine" $) }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "edge.metadata" (merge (dict "name" (printf "%s-test-%s" $name $check) "own" (dict
    "helm.sh/hook" "test"
    "helm.sh/hook-weight" (get (dict "members" "1" "route" "2" "purge" "3") $check)
    "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")) $byUs) | nindent 2 }}
spec:
  {{- include "edge.auxiliaryPod" $ | trim | nindent 2 }}
  {{- with $.Values.hostAliases }}
  hostAliases:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if $asksProxy }}
  affinity:
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                {{- include "edge.selector" (dict "root" $ "component" "proxy") | nindent 16 }}
  {{- end }}
  restartPolicy: Never
  activeDeadlineSeconds: {{ add 60 (int $.Values.tests.timeoutSeconds) }}
  containers:
    - name: check
      image: {{ include "edge.image" $ | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      command: ["python3", "/etc/edge/check/check.py", {{ $check | quote }}]
      terminationMessagePolicy: FallbackToLogsOnError
      env:
        - name: CHECK_HEADLESS
          value: {{ printf "%s:%d" (include "edge.headless" $) (int $.Values.admin.port) | quote }}
        - name: CHECK_SERVICE
          value: {{ printf "%s://%s:%d" (include "edge.scheme" $) $name (int $.Values.service.port) | quote }}
        - name: CHECK_TOKEN_FILE
          value: {{ printf "/etc/edge/admin/%s" $.Values.admin.secretKey | quote }}
        {{- if $.Values.admin.tls.secretName }}
        - name: CHECK_ADMIN_SCHEME
          value: https
        {{- if $.Values.admin.tls.clientCaKey }}
        - name: CHECK_CERT_FILE
          value: {{ printf "/etc/edge/admin-tls/%s" $.Values.admin.tls.certKey | quote }}
        - name: CHECK_KEY_FILE
          value: {{ printf "/etc/edge/admin-tls/%s" $.Values.admin.tls.keyKey | quote }}
        {{- end }}
        {{- end }}
        {{- if not $.Values.autoscaling.enabled }}
        - name: CHECK_REPLICAS
          value: {{ quote $.PodsMax }}
        {{- end }}
        - name: CHECK_PATH
          value: {{ $.Values.tests.path | quote }}
        - name: CHECK_HAS_ORIGIN
          value: {{ ne (include "edge.originPorts" $) "[]" | quote }}
        # The default path exists at the demo origin only.
        - name: CHECK_PATH_EXISTS
          value: {{ or $.Values.demo.origin.enabled (ne $.Values.tests.path "/live/main.m3u8") | quote }}
        - name: CHECK_ENTRIES
          value: {{ include "edge.entryUrls" $ | fromJsonArray | join "," | quote }}
        # The pods' public names may need a load balancer or a DNS zone that is not reachable from inside the cluster.
        - name: CHECK_PODS_ARE_PUBLIC
          value: {{ eq $.Values.public.advertise "template" | quote }}
        - name: CHECK_IS_EXPOSED
          value: {{ ne (include "edge.isExposed" $) "" | quote }}
        {{- if and (include "edge.namesProxies" $) (not (($.Values.config).routing).trusted_proxies) }}
        - name: CHECK_TRUSTS_NOBODY
          value: "true"
        {{- end }}
        {{- if $asksProxy }}
        - name: CHECK_PROXY
          value: {{ printf "http://%s" (include "edge.proxyName" $) | quote }}
        - name: CHECK_MACHINE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        {{- end }}
        - name: CHECK_TIMEOUT_S
          value: {{ int $.Values.tests.timeoutSeconds | quote }}
      resources:
        {{- toYaml $.Values.tests.resources | nindent 8 }}
      securityContext:
        {{- toYaml $.Values.securityContext | nindent 8 }}
      volumeMounts:
        - name: check
          mountPath: /etc/edge/check
          readOnly: true
        - name: admin
          mountPath: /etc/edge/admin
          readOnly: true
        {{- if $.Values.admin.tls.clientCaKey }}
        - name: admin-tls
          mountPath: /etc/edge/admin-tls
          readOnly: true
        {{- end }}
  volumes:
    - name: check
      configMap:
        name: {{ printf "%s-test" $name | quote }}
    - name: admin
      secret:
        secretName: {{ include "edge.adminSecret" $ | quote }}
        defaultMode: {{ include "edge.secretMode" $ }}
    {{- if $.Values.admin.tls.clientCaKey }}
    - name: admin-tls
      secret:
        secretName: {{ $.Values.admin.tls.secretName | quote }}
        defaultMode: {{ include "edge.secretMode" $ }}
    {{- end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "edge.metadata" (merge (dict "name" (printf "%s-test" $name)) $byUs) | nindent 2 }}
data:
  check.py: |
    {{- .Files.Get "files/check.py" | trim | nindent 4 | include "edge.trimEmptyLines" }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "edge.metadata" (merge (dict "name" (printf "%s-test" $name)) $byUs) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "edge.selector" $byUs | nindent 6 }}
  policyTypes: ["Ingress", "Egress"] # no ingress at all
  egress:
    - ports:
        {{- include "edge.dnsPorts" . | trim | nindent 8 }}
    {{- if or (eq .Values.public.advertise "template") .Values.ingress.enabled .Values.public.zoneUrl }}
    # Public addresses. A policy sees the port of the controller's pod, which is not known here.
    - ports:
        - protocol: TCP
    {{- end }}
    # The nodes' public ports.
    - ports:
        {{- range list .Values.admin.port .Values.public.port .Values.public.hostPort.port .Values.service.port | uniq }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
{{- end }}
{{- end }}
