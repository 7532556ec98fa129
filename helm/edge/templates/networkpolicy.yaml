{{- include "edge.derive" . }}
{{- if .Values.networkPolicy.enabled }}
{{- $np := .Values.networkPolicy -}}
{{- $ports := list -}}
{{- $isOpen := or .Values.gossip.extraSeeds .Values.gossip.advertise .Values.gossip.hostPort -}}
{{- $backup := or .Values.gossip.backup.interface .Values.gossip.backup.advertise -}}
{{- $nodes := include "edge.selector" (dict "root" $ "component" "node") -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "edge.metadata" (dict "root" $ "name" (include "edge.fullname" .) "component" "node") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- $nodes | nindent 6 }}
  policyTypes: ["Ingress", "Egress"]
  ingress:
    # Gossip and synchronisation between the nodes.
    - from:
        - podSelector:
            matchLabels:
              {{- $nodes | nindent 14 }}
      ports:
        - port: {{ int .Values.gossip.port }}
          protocol: UDP
        - port: {{ int .Values.admin.port }}
          protocol: TCP
    {{- if or $isOpen $backup }}
    # Gossip of members outside the release, whose addresses are not known here. It is encrypted.
    - ports:
        {{- if $isOpen }}
        - port: {{ int .Values.gossip.port }}
          protocol: UDP
        {{- end }}
        {{- if $backup }}
        - port: {{ int .Values.gossip.backup.port }}
          protocol: UDP
        {{- end }}
    {{- end }}
    {{- if .Values.dns.servers }}
    # Resolvers.
    - ports:
        {{- range list "UDP" "TCP" }}
        - port: {{ int $.Values.dns.port }}
          protocol: {{ . }}
        {{- end }}
    {{- end }}
    # Viewers.
    - ports:
        - port: {{ int .Values.public.port }}
          protocol: TCP
        {{- if include "edge.http3" . }}
        - port: {{ int .Values.public.port }}
          protocol: UDP
        {{- end }}
      {{- with $np.publicFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if $np.publicFrom }}
    # Fills from other nodes, and `helm test`.
    - from:
        {{- range list "node" "test" }}
        - podSelector:
            matchLabels:
              {{- include "edge.selector" (dict "root" $ "component" .) | nindent 14 }}
        {{- end }}
      ports:
        - port: {{ int .Values.public.port }}
          protocol: TCP
    {{- end }}
    {{- if include "edge.hasProxy" . }}
    - from:
        - podSelector:
            matchLabels:
              {{- include "edge.selector" (dict "root" $ "component" "proxy") | nindent 14 }}
      ports:
        {{- range list .Values.public.port .Values.proxy.agentPort }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
    {{- end }}
    {{- include "edge.adminIngress" (dict "root" $ "ports" (list .Values.admin.port)) | nindent 4 }}
    {{- with $np.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- $nodes | nindent 14 }}
      ports:
        - port: {{ int .Values.gossip.port }}
          protocol: UDP
        - port: {{ int .Values.admin.port }}
          protocol: TCP
        - port: {{ int .Values.public.port }}
          protocol: TCP
    # DNS.
    - ports:
        {{- include "edge.dnsPorts" . | trim | nindent 8 }}
    {{- with include "edge.originPorts" . | fromJsonArray }}
    # The origin.
    - ports:
        {{- range . }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
      {{- with $np.originTo }}
      to:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with include "edge.cdnPorts" . | fromJsonArray }}
    # Health checks and purges of other CDNs.
    - ports:
        {{- range . }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
    {{- end }}
    {{- if .Values.discovery.kubernetes.enabled }}
    # The API server. Selectors cannot match its address.
    - ports:
        {{- range $np.apiServerPorts }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
    {{- end }}
    {{- if .Values.gossip.extraSeeds }}
    # Members outside the release: gossip, synchronisation and cached objects.
    - ports:
        {{- range $port := append .Values.gossip.extraSeeds (printf ":%d" (int .Values.gossip.port)) }}
        {{- $ports = append $ports (regexFind "[0-9]+$" $port | int) }}
        {{- end }}
        {{- range uniq $ports }}
        - port: {{ . }}
          protocol: UDP
        {{- end }}
        {{- range list .Values.admin.port .Values.public.port }}
        - port: {{ int . }}
          protocol: TCP
        {{- end }}
    {{- end }}
    {{- if $backup }}
    # The second network.
    - ports:
        - port: {{ int .Values.gossip.backup.port }}
          protocol: UDP
    {{- end }}
    {{- with $np.extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
