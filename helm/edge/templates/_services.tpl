{{/* Services, other CDNs, and the volumes with their files. */}}

{{/* `services` and `servicesByName` as one JSON list. */}}
{{- define "edge.allServices" -}}
{{- $all := .Values.services | default list -}}
{{- range $name, $fields := .Values.servicesByName -}}
  {{- if kindIs "map" $fields -}}{{- $all = append $all (merge (dict "name" $name) $fields) -}}{{- end -}}
{{- end -}}
{{ toJson $all }}
{{- end -}}

{{/* The TOML file with services and CDNs. It is a separate file so that its changes restart no pod. */}}
{{- define "edge.services" -}}
{{- $tables := dict "services" (include "edge.allServices" . | fromJsonArray) "cdns" .Values.cdns -}}
{{- if not (or $tables.services $tables.cdns) }}
# There are neither services nor other CDNs.
{{- end }}
{{- range $table := list "services" "cdns" }}
{{- range get $tables $table }}
[[{{ $table }}]]
{{- range $name, $value := . }}
{{ $name }} = {{ toJson $value }}
{{- end }}
{{ end }}
{{- end }}
{{- end -}}

{{/* The volume mounts of `mounts` and `extraVolumeMounts`. */}}
{{- define "edge.userMounts" -}}
{{- range $name, $source := .Values.mounts }}
{{- if $source }}
- name: mount-{{ $name }}
  mountPath: /etc/edge/mounts/{{ $name }}
  readOnly: true
{{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The name of that file. It changes with the mounts, so that no pod gets a service whose files it does not have. */}}
{{- define "edge.servicesFile" -}}
services{{ with include "edge.userMounts" . }}-{{ sha256sum . | trunc 8 }}{{ end }}.toml
{{- end -}}

{{/* The files that pods with other mounts read until they are replaced, as a JSON map. */}}
{{- define "edge.earlierServicesFiles" -}}
{{- $name := include "edge.zoneName" . -}}
{{- $stored := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $isUpdating := ne (dig "status" "updatedReplicas" 0 $running | int) (dig "status" "replicas" 0 $running | int) -}}
{{- $kept := dict -}}
{{- range $file, $text := omit $stored (include "edge.servicesFile" .) -}}
  {{- if and (hasPrefix "services" $file) (or $isUpdating (contains $file (toJson $running.spec))) -}}
    {{- $_ := set $kept $file $text -}}
  {{- end -}}
{{- end -}}
{{ toJson $kept }}
{{- end -}}

{{- define "edge.checkServices" -}}
{{- $v := .Values -}}
{{- $services := include "edge.allServices" . | fromJsonArray -}}
{{- range $table, $entries := dict "services" $services "cdns" $v.cdns -}}
  {{- $names := list -}}
  {{- range $entries -}}
    {{- if has .name $names -}}
      {{- fail (printf "%s has two entries named %s: give each its own name" $table .name) -}}
    {{- end -}}
    {{- $names = append $names .name -}}
  {{- end -}}
{{- end -}}
{{- range regexFindAll "\"/etc/edge/mounts/[^/\"]+" (toJson (list $v.config $services $v.cdns)) -1 -}}
  {{- if not (or (get ($v.mounts | default dict) (base .)) (contains "/etc/edge/mounts" (toJson $v.extraVolumeMounts))) -}}
    {{- fail (printf "a setting names a file in %s, but nothing is mounted there: add mounts.%s" (trimPrefix "\"" .) (base .)) -}}
  {{- end -}}
{{- end -}}
{{- /* Variables may set what seems to be missing, and the chart cannot read those of `extraEnvFrom`. */ -}}
{{- $variables := toJson $v.extraEnv -}}
{{- $routing := ($v.config).routing | default dict -}}
{{- $hasTls := or $v.public.tls.secretName $v.extraEnvFrom (contains "EDGE_PUBLIC_TLS_CERT_FILE" $variables) -}}
{{- $hasPlaces := or $routing.geoip_files $routing.places_file $v.extraEnvFrom (regexMatch "EDGE_ROUTING_(GEOIP|PLACES)_FILE" $variables) -}}
{{- range $services -}}
  {{- if and .tls_cert_file (not $hasTls) -}}
    {{- fail (printf "the service %s has tls_cert_file, but TLS does not end in the pods: give the certificate to the Ingress (ingress.tls) or the Gateway, or set public.tls.secretName" .name) -}}
  {{- end -}}
  {{- if and (regexMatch "\"[A-Za-z]{2}\"" (toJson (list .allow .deny))) (not $hasPlaces) -}}
    {{- fail (printf "the service %s names countries, but the pods cannot tell a viewer's country: set config.routing.geoip_files" .name) -}}
  {{- end -}}
  {{- if and (or .allow .deny) (include "edge.defaultProxies" $) (not (and $v.networkPolicy.enabled $v.networkPolicy.publicFrom)) -}}
    {{- fail (printf "the service %s has allow or deny, but any pod of the cluster could claim a viewer's address: name the pods of your Ingress or Gateway controller in networkPolicy.publicFrom, or their addresses in config.routing.trusted_proxies" .name) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
