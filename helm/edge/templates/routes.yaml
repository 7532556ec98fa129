{{- include "edge.derive" . }}
{{- $name := include "edge.fullname" . -}}
{{- with .Values.ingress }}
{{- if .enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" $name "component" "public" "own" .annotations) | nindent 2 }}
spec:
  {{- with .className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  {{- with include "edge.ingressTls" $ | fromJsonArray }}
  tls:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range .hosts }}
    {{- $backend := include "edge.backend" (dict "root" $ "host" .host) | fromJson }}
    - host: {{ .host | quote }}
      http:
        paths:
          {{- range .paths | default (list (dict "path" "/")) }}
          - path: {{ .path | quote }}
            pathType: {{ .pathType | default "Prefix" }}
            backend:
              service:
                name: {{ $backend.name | quote }}
                port:
                  name: http-public
          {{- end }}
    {{- end }}
    {{- if .pods }}
    {{- range include "edge.podAddresses" $ | fromJsonArray }}
    - host: {{ .host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ .pod | quote }}
                port:
                  name: http-public
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- with .Values.httpRoute }}
{{- if .enabled }}
{{- /* A route for each Service. */}}
{{- $routes := dict }}
{{- range .hostnames | default (list "") }}
{{- $backend := include "edge.backend" (dict "root" $ "host" .) | fromJson }}
{{- $key := ternary $name $backend.name (eq $backend.name (include "edge.proxyName" $)) }}
{{- $hosts := append (dig $key "hosts" list $routes) . | compact }}
{{- $_ := set $routes $key (dict "component" "public" "hosts" $hosts "backend" $backend) }}
{{- end }}
{{- range ternary (include "edge.podAddresses" $ | fromJsonArray) list .pods }}
{{- $_ := set $routes .pod (dict "component" "pod" "hosts" (list .host) "backend" (dict "name" .pod "port" .port)) }}
{{- end }}
{{- range $key, $_ := $routes }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" $key "component" .component "own" $.Values.httpRoute.annotations) | nindent 2 }}
spec:
  parentRefs:
    {{- toYaml $.Values.httpRoute.parentRefs | nindent 4 }}
  {{- with .hosts }}
  hostnames: {{ toJson . }}
  {{- end }}
  rules:
    - matches:
        - path:
            type: PathPrefix
            value: /
      backendRefs:
        - name: {{ .backend.name | quote }}
          port: {{ int .backend.port }}
      {{- with include "edge.routeTimeout" $ }}
      timeouts:
        request: {{ . | quote }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
