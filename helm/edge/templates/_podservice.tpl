{{/* The number of Services of pods for viewers. Pods that an upgrade removes keep theirs until the next one, because they
drain first. Behind an Ingress or a Gateway, Services cost nothing, so there are also some for `kubectl scale`. */}}
{{- define "edge.podServiceCount" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "edge.zoneName" .) | default dict -}}
{{- $spare := ternary .Values.autoscaling.maxReplicas 0 (and (ne (include "edge.podRoutes" .) "") (eq .Values.public.podService.type "ClusterIP")) -}}
{{ max (include "edge.podsMax" .) (dig "status" "replicas" 0 $running) $spare }}
{{- end -}}

{{/* `public.podService` with what an Ingress or a Gateway in front needs, as JSON. */}}
{{- define "edge.podServiceValues" -}}
{{- $given := deepCopy .Values.public.podService -}}
{{- if include "edge.podRoutes" . -}}
  {{- /* The names and the port in the pods' URLs are those of the controller, which takes port 443 as a sign of TLS. */ -}}
  {{- $_ := set $given "externalDns" false -}}
  {{- $_ = set $given "port" ($given.port | default (ternary 443 80 (ne .Values.public.tls.secretName ""))) -}}
  {{- /* Traefik ignores `publishNotReadyAddresses`, unless it connects to the address of the Service. */ -}}
  {{- $_ = set $given "annotations" (merge (dict) $given.annotations (include "edge.useServiceAddress" . | fromYaml)) -}}
{{- end -}}
{{ toJson $given }}
{{- end -}}

{{/* The Service of one pod for viewers: (dict "root" $ "ordinal" 0). */}}
{{- define "edge.podService" -}}
{{- $given := include "edge.podServiceValues" .root | fromJson -}}
{{- $public := dict "given" $given "url" .root.Values.public.template "component" "pod" -}}
{{- $port := dict "port" "http-public" "protocol" "TCP" "appProtocol" (include "edge.scheme" .root) -}}
{{- include "edge.serviceOfPod" (merge $public $port .) -}}
{{- end -}}

{{/* The Service of one pod for gossip from other networks: (dict "root" $ "ordinal" 0). */}}
{{- define "edge.gossipService" -}}
{{- $gossip := .root.Values.gossip -}}
{{- $url := printf "udp://%s" ($gossip.advertise | default "{hostIP}") -}}
{{- $port := dict "port" "udp-gossip" "protocol" "UDP" "default" $gossip.port -}}
{{- include "edge.serviceOfPod" (merge (dict "given" $gossip.podService "url" $url "component" "gossip" "suffix" "-gossip") $port .) -}}
{{- end -}}

{{/* Name, host and port of one pod in `url`, in which {pod} and {ordinal} stand for it, as JSON. */}}
{{- define "edge.addressOfPod" -}}
{{- $pod := printf "%s-%d" (include "edge.zoneName" .root) (int .ordinal) -}}
{{- $url := .url | replace "{pod}" $pod | replace "{ordinal}" (toString .ordinal) | replace "{namespace}" .root.Release.Namespace -}}
{{- /* A host name that contains {node} or {hostIP} is unknown until the pod is scheduled. */ -}}
{{- $known := not (regexMatch "{(node|hostIP)}" $url) -}}
{{- $parts := urlParse (regexReplaceAll "{[^}]*}" $url "unknown") -}}
{{- $port := regexFind "[0-9]+$" (regexFind ":[0-9]+$" $parts.host) | default .default | default (ternary "443" "80" (eq $parts.scheme "https")) -}}
{{- dict "pod" $pod "host" (ternary (regexReplaceAll ":[0-9]+$" $parts.host "") "" $known) "port" (int (.given.port | default $port)) | toJson -}}
{{- end -}}

{{/* A Service of one pod. `given` are its values, `url` the address in which {pod} and {ordinal} stand for the pod. */}}
{{- define "edge.serviceOfPod" -}}
{{- $given := .given -}}
{{- $address := include "edge.addressOfPod" . | fromJson -}}
{{- $own := $given.annotations -}}
{{- if and $given.externalDns $address.host -}}
  {{- $own = merge (dict) $own (dict "external-dns.alpha.kubernetes.io/hostname" $address.host "external-dns.alpha.kubernetes.io/ttl" (toString (int $given.externalDnsTtl))) -}}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "edge.metadata" (dict "root" .root "name" (printf "%s%s" $address.pod (.suffix | default "")) "component" .component "own" $own) | nindent 2 }}
spec:
  type: {{ $given.type }}
  {{- if ne $given.type "ClusterIP" }}
  externalTrafficPolicy: {{ $given.externalTrafficPolicy }}
  {{- end }}
  {{- if and (eq $given.type "LoadBalancer") $given.loadBalancerClass }}
  loadBalancerClass: {{ $given.loadBalancerClass | quote }}
  {{- end }}
  # A draining pod is not ready but still serves its current viewers. Routing sends it no new ones.
  publishNotReadyAddresses: true
  {{- with include "edge.families" .root }}
  {{- trim . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "edge.selector" (dict "root" .root "component" "node") | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $address.pod | quote }}
  ports:
    - name: {{ .port }}
      port: {{ int $address.port }}
      targetPort: {{ .port }}
      protocol: {{ .protocol }}
      {{- with .appProtocol }}
      appProtocol: {{ . }}
      {{- end }}
      {{- $nodePort := 0 }}
      {{- if and $given.nodePortBase (ne $given.type "ClusterIP") }}
      {{- $nodePort = add (int $given.nodePortBase) .ordinal }}
      nodePort: {{ $nodePort }}
      {{- end }}
    {{- if eq .port "http-public" }}
    {{- with include "edge.http3Port" (dict "root" .root "port" $address.port "nodePort" $nodePort) }}
    {{- . | nindent 4 }}
    {{- end }}
    {{- end }}
{{- end -}}

{{/* The addresses of all pods that viewers use, as a JSON list. */}}
{{- define "edge.podAddresses" -}}
{{- $found := list -}}
{{- $given := include "edge.podServiceValues" . | fromJson -}}
{{- range $zone := .Zones -}}
  {{- range $ordinal := until (int (include "edge.podServiceCount" $zone)) -}}
    {{- $one := dict "root" $zone "ordinal" $ordinal "url" $.Values.public.template "given" $given -}}
    {{- $found = append $found (include "edge.addressOfPod" $one | fromJson) -}}
  {{- end -}}
{{- end -}}
{{ toJson $found }}
{{- end -}}
