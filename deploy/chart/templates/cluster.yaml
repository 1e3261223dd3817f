{{- if .Values.createCluster }}
{{- $spec := deepCopy (.Values.cluster | default dict) }}
{{- include "chronik.dropNulls" $spec }}
{{- $_ := set $spec "image" ($spec.image | default (include "chronik.image" (list $ "chronik"))) }}
apiVersion: chronik.stream/v1alpha1
kind: ChronikCluster
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
spec: {{- toYaml $spec | nindent 2 }}
{{- end }}
