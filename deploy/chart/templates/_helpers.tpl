{{/* Takes the root context and the name of an image. */}}
{{- define "chronik.image" -}}
{{- $ := first . -}}
{{ with $.Values.registry }}{{ trimSuffix "/" . }}/{{ end }}{{ last . }}:{{ $.Values.tag | default $.Chart.AppVersion }}
{{- end }}
