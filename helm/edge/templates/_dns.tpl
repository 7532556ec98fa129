{{/* Environment variables for routing by DNS. */}}
{{- define "edge.dnsEnv" -}}
{{- with .Values.dns }}
{{- if .domain }}
- name: EDGE_DNS_DOMAIN
  value: {{ .domain | quote }}
- name: EDGE_DNS_ZONE_ADDRESSES
  value: {{ join "," .zoneAddresses | quote }}
{{- end }}
{{- if .servers }}
- name: EDGE_DNS_SERVERS
  value: {{ join "," .servers | quote }}
- name: EDGE_DNS_BIND
  value: {{ printf "%s:%d" (include "edge.publicAddress" $) (int .port) | quote }}
- name: EDGE_DNS_RECORDS_FILE
  value: /etc/edge/config/records.zone
{{- end }}
{{- end }}
{{- end -}}

{{- define "edge.checkDns" -}}
{{- $dns := .Values.dns | default dict -}}
{{- $v := .Values -}}
{{- range $port := list 0 $v.gossip.port $v.admin.port $v.public.port $v.nginx.fillPort $v.nginx.statusPort $v.proxy.agentPort -}}
  {{- if and $dns.servers (eq (int $dns.port) (int $port)) -}}
    {{- fail (printf "dns.port is %d: give it a number that no other port of the pod uses, such as 7753" (int $port)) -}}
  {{- end -}}
{{- end -}}
{{- if and (not $dns.servers) (or $dns.records (compact (values ($dns.loadBalancers | default dict)))) -}}
  {{- fail "dns.loadBalancers and dns.records need dns.servers: list the addresses of all name servers" -}}
{{- end -}}
{{- if or $dns.domain $dns.servers $dns.zoneAddresses -}}
  {{- if not (and $dns.domain $dns.zoneAddresses .Values.public.zoneUrl) -}}
    {{- fail "routing by DNS needs domain, and the IP address for viewers as the address of each zone. A release without zones needs dns.domain, public.zoneUrl, and the IP addresses of that URL in dns.zoneAddresses" -}}
  {{- end -}}
  {{- if gt (len (join "," $dns.zoneAddresses)) 63 -}}
    {{- fail "dns.zoneAddresses has more than 63 characters, with a comma between addresses: list fewer" -}}
  {{- end -}}
  {{- /* Viewers of a lost zone arrive with the name of that zone. */ -}}
  {{- $domain := lower $dns.domain | trimSuffix "." -}}
  {{- $hosts := include "edge.routedHosts" . | fromJsonArray -}}
  {{- if and $hosts (not (or (has "*" $hosts) (and (has $domain $hosts) (has (printf "*.%s" $domain) $hosts)))) -}}
    {{- fail (printf "dns.domain is %s, but only %s leads to the pods: add %s and *.%s to ingress.hosts or httpRoute.hostnames" $domain (join " or " $hosts) $domain $domain) -}}
  {{- end -}}
{{- end -}}
{{- range $name, $given := $dns.loadBalancers -}}
  {{- if and (kindIs "map" $given) (not $given.annotations) (not (has $given.loadBalancerIP $dns.servers)) -}}
    {{- fail (printf "dns.loadBalancers.%s needs an address that stays: set loadBalancerIP to one of dns.servers, or your cloud's annotation for it" $name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
