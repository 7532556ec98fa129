{{- include "edge.derive" . }}
{{- /* With zones, each has the Service that `service` describes, and the one for all of them stays inside the cluster. */}}
{{- $clients := .Zones }}
{{- if .Values.zones }}
{{- $values := deepCopy .Values }}
{{- $_ := set (set $values.service "type" "ClusterIP") "annotations" dict }}
{{- $clients = append $clients (set (omit . "Values") "Values" $values) }}
{{- end }}
# For gossip, seeds, synchronisation and monitoring: the addresses of all pods, including those that are not ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.headless" .) "component" "headless" "own" .Values.headless.annotations) | nindent 2 }}
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  {{- with include "edge.oneFamily" . }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" (dict "root" $ "component" "node") | nindent 4 }}
  ports:
    - name: udp-gossip
      port: {{ int .Values.gossip.port }}
      targetPort: udp-gossip
      protocol: UDP
    - name: http-admin
      port: {{ int .Values.admin.port }}
      targetPort: http-admin
      protocol: TCP
      appProtocol: http
{{- range $clients }}
{{- $ := . }}
---
# For viewers: all their requests with a zone address, else their playlists. Ready pods only.
apiVersion: v1
kind: Service
metadata:
  {{- $own := .Values.service.annotations }}
  {{- if and .Domain (ne .Values.service.type "ClusterIP") (not (include "edge.hasController" .)) }}
  {{- $names := list (urlParse .Values.public.zoneUrl).hostname .Domain.host | compact | uniq | join "," }}
  {{- $own = merge (dict) $own (dict "external-dns.alpha.kubernetes.io/hostname" $names) }}
  {{- end }}
  {{- if and (eq .Values.service.type "LoadBalancer") (eq .Values.service.externalTrafficPolicy "Cluster") }}
  {{- /* Because of `appProtocol`, Azure would check `/`, which goes to the origin. */}}
  {{- $own = merge (dict) $own (dict "service.beta.kubernetes.io/azure-load-balancer-health-probe-request-path" "/v1/ready") }}
  {{- end }}
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.zoneName" .) "component" "public" "own" $own) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: {{ .Values.service.externalTrafficPolicy }}
  {{- end }}
  {{- if eq .Values.service.type "LoadBalancer" }}
  {{- with .Values.service.loadBalancerClass }}
  loadBalancerClass: {{ . | quote }}
  {{- end }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with include "edge.families" . }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" (dict "root" $ "component" "node") | nindent 4 }}
  ports:
    - name: http-public
      port: {{ int .Values.service.port }}
      targetPort: http-public
      protocol: TCP
      appProtocol: {{ include "edge.scheme" . }}
      {{- if and .Values.service.nodePort (ne .Values.service.type "ClusterIP") }}
      nodePort: {{ int .Values.service.nodePort }}
      {{- end }}
    {{- $nodePort := ternary 0 .Values.service.nodePort (eq .Values.service.type "ClusterIP") }}
    {{- with include "edge.http3Port" (dict "root" $ "port" .Values.service.port "nodePort" $nodePort) }}
    {{- . | nindent 4 }}
    {{- end }}
{{- end }}
{{- range .Zones }}
{{- $ := . }}
{{- if and .Zone (include "edge.hasProxy" .) }}
---
# For the proxies: the addresses of the zone's pods.
apiVersion: v1
kind: Service
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.zoneHeadless" .) "component" "zone") | nindent 2 }}
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  {{- with include "edge.oneFamily" . }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" (dict "root" $ "component" "node") | nindent 4 }}
  ports:
    - name: http-public
      port: {{ int .Values.public.port }}
      targetPort: http-public
      protocol: TCP
{{- end }}
{{- if and (eq .Values.public.advertise "template") .Values.public.podService.enabled }}
{{- range $ordinal := until (int (include "edge.podServiceCount" $)) }}
---
{{ include "edge.podService" (dict "root" $ "ordinal" $ordinal) }}
{{- end }}
{{- end }}
{{- if .Values.gossip.podService.enabled }}
{{- range $ordinal := until (int (include "edge.podsMax" $)) }}
---
{{ include "edge.gossipService" (dict "root" $ "ordinal" $ordinal) }}
{{- end }}
{{- end }}
{{- end }}
