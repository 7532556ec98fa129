{{- include "edge.derive" . }}
{{- range $name, $given := .Values.dns.loadBalancers }}
{{- if $given }}
---
# One name server. Its address is in the parent zone, so it must not change.
apiVersion: v1
kind: Service
metadata:
  {{- $fullname := printf "%s-%s" (include "edge.fullname" $) $name }}
  {{- include "edge.metadata" (dict "root" $ "name" $fullname "component" "dns" "own" $given.annotations) | nindent 2 }}
spec:
  type: LoadBalancer
  {{- with $given.loadBalancerIP }}
  loadBalancerIP: {{ . | quote }}
  {{- end }}
  {{- with $given.loadBalancerClass }}
  loadBalancerClass: {{ . | quote }}
  {{- end }}
  # Pods need the resolver's address, for its place and its rate limit.
  externalTrafficPolicy: Local
  {{- with include "edge.families" $ }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" (dict "root" $ "component" "node") | nindent 4 }}
  ports:
    {{- range list "UDP" "TCP" }}
    - name: {{ lower . }}-dns
      port: 53
      targetPort: {{ int $.Values.dns.port }}
      protocol: {{ . }}
    {{- end }}
{{- end }}
{{- end }}
