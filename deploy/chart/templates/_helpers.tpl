{{/* Takes the root context and the name of an image. */}}
{{- define "chronik.image" -}}
{{- $ := first . -}}
{{ with $.Values.registry }}{{ trimSuffix "/" . }}/{{ end }}{{ last . }}:{{ $.Values.tag | default $.Chart.AppVersion }}
{{- end }}

{{/*
Removes the nulls that --set KEY=null can leave in a spec, which the API server rejects, and empty maps, which
server-side apply turns into null. An empty backup or restore has a meaning.
*/}}
{{- define "chronik.dropNulls" -}}
{{- range $key, $value := . }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $ $key }}
{{- else if kindIs "map" $value }}{{ include "chronik.dropNulls" $value }}
{{- if not (or $value (has $key (list "backup" "restore"))) }}{{ $_ := unset $ $key }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
