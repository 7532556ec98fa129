{{/* Checks the form of texts. Helm would check the patterns of values.schema.json, but shows only the pattern for a mistake. So
they are called `x-pattern` there, and files/formats.json is generated from them: a tree like the values, with these keys.

  fields, each   the formats of some fields, and of all other fields or items
  names          the format of the fields' names
  pattern        for a text; `right` says what it means
  network        true if the text may be a network, whose host bits must be 0

The argument is (dict "path" … "value" … "format" …). */}}
{{- define "edge.checkFormat" -}}
{{- $format := .format -}}
{{- if and (kindIs "string" .value) $format.pattern -}}
  {{- if not (regexMatch $format.pattern .value) -}}
    {{- fail (printf "%s is %q: write %s" .path .value $format.right) -}}
  {{- end -}}
  {{- if $format.network -}}{{- include "edge.checkHostBits" . -}}{{- end -}}
{{- else if kindIs "slice" .value -}}
  {{- range $index, $item := .value -}}
    {{- include "edge.checkFormat" (dict "path" (printf "%s[%d]" $.path $index) "value" $item "format" ($format.each | default dict)) -}}
  {{- end -}}
{{- else if kindIs "map" .value -}}
  {{- range $name, $field := .value -}}
    {{- with $format.names -}}
      {{- include "edge.checkFormat" (dict "path" (printf "a name in %s" $.path) "value" $name "format" .) -}}
    {{- end -}}
    {{- with get ($format.fields | default dict) $name | default $format.each -}}
      {{- include "edge.checkFormat" (dict "path" (printf "%s.%s" $.path $name | trimPrefix ".") "value" $field "format" .) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Nodes refuse 10.1.2.3/8. For IPv6, only they check that. */}}
{{- define "edge.checkHostBits" -}}
{{- with regexFind "^[0-9.]+/[0-9]+" .value -}}
  {{- $length := base . | atoi -}}
  {{- $bytes := list -}}
  {{- range $index, $byte := splitList "." (dir .) -}}
    {{- $hostBits := sub (mul 8 (add1 $index)) $length | max 0 | min 8 -}}
    {{- $step := index (list 1 2 4 8 16 32 64 128 256) $hostBits -}}
    {{- $bytes = append $bytes (sub $byte (mod $byte $step)) -}}
  {{- end -}}
  {{- if ne (join "." $bytes) (dir .) -}}
    {{- fail (printf "%s is %q, which is not the first address of a network: write %s/%d, or a longer prefix" $.path $.value (join "." $bytes) $length) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
