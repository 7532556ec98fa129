{{- include "edge.derive" . }}
{{- if and (include "edge.hasProxy" .) .Values.networkPolicy.enabled }}
{{- $byUs := dict "root" $ "component" "proxy" "name" (include "edge.proxyName" .) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "edge.metadata" $byUs | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "edge.selector" $byUs | nindent 6 }}
  policyTypes: ["Ingress", "Egress"]
  ingress:
    # The controller, and `helm test`.
    - ports:
        - port: 8080
          protocol: TCP
      {{- with .Values.networkPolicy.publicFrom }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels:
              {{- include "edge.selector" (dict "root" $ "component" "test") | nindent 14 }}
      {{- end }}
    {{- include "edge.adminIngress" (dict "root" $ "ports" (list 8404 8405)) | nindent 4 }}
  egress:
    # DNS and the pods. A selector would not match pods with `hostNetwork`.
    - ports:
        {{- include "edge.dnsPorts" . | trim | nindent 8 }}
        {{- range list .Values.public.port .Values.proxy.agentPort }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
{{- end }}
