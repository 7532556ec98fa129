{{/* Values that follow from others. Each template begins with `edge.derive`, which changes its context:

  .Values    also has the derived values, so that no other template needs to know where a value came from
  .Domain    `url`, `host` and `port` of the value `domain`; empty without it
  .Zones     a context for each StatefulSet, with the values of its zone, and the zone's name in `.Zone`.
             Without `zones` there is one, whose `.Zone` is empty
  .PodsMax   the greatest number of pods in all zones
*/}}
{{- define "edge.derive" -}}
{{- if not .Zones -}}
  {{- include "edge.checkFormat" (dict "path" "" "value" .Values "format" (.Files.Get "files/formats.json" | mustFromJson)) -}}
  {{- $_ := set . "Values" (deepCopy .Values) -}}
  {{- range list "edge.deriveDomain" "edge.deriveWayIn" "edge.deriveHosts" "edge.deriveZoneUrl" "edge.deriveSettings" "edge.deriveZones" -}}
    {{- include . $ -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* `.Domain`, and the host and machines of each zone. A zone that is null is removed. */}}
{{- define "edge.deriveDomain" -}}
{{- $v := .Values -}}
{{- $_ := set . "Domain" dict -}}
{{- with $v.domain -}}
  {{- $url := urlParse (ternary . (printf "%s://%s" (ternary "http" "https" (empty $v.certificate)) .) (contains "://" .)) -}}
  {{- $port := regexFind ":[0-9]+$" $url.host | trimPrefix ":" | default (ternary 443 80 (eq $url.scheme "https")) -}}
  {{- $_ = set $ "Domain" (dict "url" (printf "%s://%s" $url.scheme $url.host) "host" $url.hostname "port" (int $port)) -}}
{{- end -}}
{{- $zones := dict -}}
{{- range $name, $zone := $v.zones -}}
  {{- if kindIs "map" $zone -}}
    {{- if not $.Domain -}}
      {{- fail "zones needs domain, the name for all zones: set it, for example to live.example.com" -}}
    {{- end -}}
    {{- $_ = set $zone "host" ($zone.host | default (printf "%s.%s" $name $.Domain.host)) -}}
    {{- $_ = set $zone "url" (regexReplaceAll "://[^:]+" $.Domain.url (printf "://%s" $zone.host)) -}}
    {{- if not (kindIs "map" $zone.nodeSelector) -}}
      {{- $_ = set $zone "nodeSelector" (dict "topology.kubernetes.io/zone" $name) -}}
    {{- end -}}
    {{- $_ = set $zones $name $zone -}}
  {{- end -}}
{{- end -}}
{{- $_ = set $v "zones" $zones -}}
{{- include "edge.checkZones" . -}}
{{- end -}}

{{/* What leads to the pods: an Ingress, unless the values name another way. Without a controller, TLS ends in the pods. */}}
{{- define "edge.deriveWayIn" -}}
{{- $v := .Values -}}
{{- if not (kindIs "bool" $v.ingress.enabled) -}}
  {{- $_ := set $v.ingress "enabled" (and (not (empty .Domain)) (not $v.httpRoute.enabled) (eq $v.service.type "ClusterIP")) -}}
{{- end -}}
{{- if not (include "edge.hasController" .) -}}
  {{- if and $v.certificate (not $v.public.tls.secretName) -}}
    {{- $_ := set $v.public.tls "secretName" $v.certificate -}}
    {{- $_ = set $v.public.tls "peerName" ($v.public.tls.peerName | default .Domain.host | default "") -}}
  {{- end -}}
  {{- if and .Domain (eq (int $v.service.port) 80) -}}{{- $_ := set $v.service "port" .Domain.port -}}{{- end -}}
{{- end -}}
{{- if and $v.dns.servers (not $v.dns.domain) -}}{{- $_ := set $v.dns "domain" .Domain.host -}}{{- end -}}
{{- end -}}

{{/* The hosts of the Ingress and the HTTPRoute get all names by which the values let viewers come. */}}
{{- define "edge.deriveHosts" -}}
{{- $v := .Values -}}
{{- $names := compact (list .Domain.host) -}}
{{- range $v.zones -}}{{- $names = append $names .host -}}{{- end -}}
{{- if and $v.public.zoneUrl (or .Domain (not $v.ingress.hosts)) -}}
  {{- $names = append $names (urlParse $v.public.zoneUrl).hostname -}}
{{- end -}}
{{- with and .Domain $v.dns.domain -}}
  {{- $domain := lower . | trimSuffix "." -}}
  {{- $names = concat $names (list $domain (printf "*.%s" $domain)) -}}
{{- end -}}
{{- $hosts := $v.ingress.hosts | default list -}}
{{- $listed := list -}}
{{- range $hosts -}}{{- $listed = append $listed .host -}}{{- end -}}
{{- range uniq $names -}}
  {{- if not (has . $listed) -}}{{- $hosts = append $hosts (dict "host" .) -}}{{- end -}}
{{- end -}}
{{- $_ := set $v.ingress "hosts" ($hosts | default (list (dict "host" "edge.example.com"))) -}}
{{- if .Domain -}}{{- $_ = set $v.httpRoute "hostnames" (concat $names ($v.httpRoute.hostnames | default list) | uniq) -}}{{- end -}}
{{- end -}}

{{/* The zone address, so that no viewer is sent to the address of a pod; and the proxies, which need it. */}}
{{- define "edge.deriveZoneUrl" -}}
{{- $v := .Values -}}
{{- $public := $v.public -}}
{{- if and .Domain (or $v.zones (has $public.advertise (list "" "podIP"))) -}}
  {{- $_ := set $public "zoneUrl" ($public.zoneUrl | default .Domain.url) -}}
{{- else if and (include "edge.isExposed" .) (not (or $public.zoneUrl $public.advertise)) -}}
  {{- $_ := set $public "zoneUrl" (include "edge.entryUrls" . | fromJsonArray | first) -}}
  {{- if not $public.zoneUrl -}}
    {{- fail "viewers come from outside the cluster, but would be sent on to the addresses of pods: set domain to the name that they use, such as live.example.com, or public.zoneUrl to its URL" -}}
  {{- end -}}
{{- end -}}
{{- $_ := set $public "advertise" ($public.advertise | default "podIP") -}}
{{- if not (kindIs "bool" $v.proxy.enabled) -}}
  {{- $cannot := or $public.tls.secretName (include "edge.cloudIngressClass" .) -}}
  {{- $_ = set $v.proxy "enabled" (not (empty (and .Domain $public.zoneUrl (not $cannot)))) -}}
{{- end -}}
{{- end -}}

{{/* Settings of the program, unless `config` has them. */}}
{{- define "edge.deriveSettings" -}}
{{- $v := .Values -}}
{{- $derived := dict -}}
{{- if and .Domain (or $v.zones (ne $v.public.zoneUrl .Domain.url)) -}}
  {{- /* A URL that is signed for the domain must also be valid where its viewer is sent. */ -}}
  {{- $_ := set $derived "signing.authority" .Domain.url -}}
{{- end -}}
{{- range $v.zones -}}
  {{- if .networks -}}{{- $_ := set $derived "routing.places_file" "/etc/edge/config/places.txt" -}}{{- end -}}
  {{- /* By default, nodes steer only viewers who have come by a zone's host or its parent domain. */ -}}
  {{- if not (hasSuffix (printf ".%s" $.Domain.host) .host) -}}{{- $_ := set $derived "steering.enabled" true -}}{{- end -}}
{{- end -}}
{{- with include "edge.defaultReadyDelay" . -}}{{- $_ := set $derived "node.ready_delay_s" (int .) -}}{{- end -}}
{{- $_ := set $v "config" ($v.config | default dict) -}}
{{- /* The free room of a volume says nothing about its sizeLimit, above which Kubernetes evicts the pod. */ -}}
{{- if ne (($v.config.log).access_path | default "-") "-" -}}{{- $_ = set $derived "log.access_keep_s" 0 -}}{{- end -}}
{{- range $path, $value := $derived -}}
  {{- $parts := splitList "." $path -}}
  {{- $section := get $v.config (first $parts) | default dict -}}
  {{- if kindIs "invalid" (index $section (last $parts)) -}}
    {{- $_ = set $v.config (first $parts) (set $section (last $parts) $value) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* `.Zones` and `.PodsMax`. */}}
{{- define "edge.deriveZones" -}}
{{- $contexts := list -}}
{{- $podsMax := 0 -}}
{{- range $name, $zone := .Values.zones | default (dict "" dict) -}}
  {{- $v := deepCopy $.Values -}}
  {{- with $zone.nodes -}}
    {{- $_ := set $v "replicas" . -}}
    {{- $_ = set $v.autoscaling "minReplicas" . -}}
    {{- $_ = set $v.autoscaling "maxReplicas" (max . $v.autoscaling.maxReplicas) -}}
  {{- end -}}
  {{- if $name -}}
    {{- $_ := set $v.public "zoneUrl" $zone.url -}}
    {{- $_ = set $v "nodeSelector" (merge (dict) $zone.nodeSelector ($v.nodeSelector | default dict)) -}}
    {{- $_ = mergeOverwrite $v.config (deepCopy ($zone.config | default dict)) (dict "node" (dict "zone" $name)) -}}
    {{- with $zone.address -}}{{- $_ = set $v.dns "zoneAddresses" (ternary (list .) . (kindIs "string" .)) -}}{{- end -}}
  {{- end -}}
  {{- $context := pick $ "Release" "Chart" "Capabilities" "Files" "Template" "Domain" -}}
  {{- $contexts = append $contexts (set (set $context "Values" $v) "Zone" $name) -}}
  {{- $podsMax = add $podsMax (include "edge.podsMax" $context) -}}
{{- end -}}
{{- range append $contexts . -}}{{- $_ := set . "PodsMax" $podsMax -}}{{- end -}}
{{- $_ := set . "Zones" $contexts -}}
{{- end -}}
