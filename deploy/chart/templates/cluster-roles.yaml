{{- /* The names contain the namespace, because each namespace can have its own operator. */}}
{{- if and .Values.operator.enabled .Values.operator.clusterRoles }}
{{- $name := printf "chronik:%s" .Release.Namespace }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}:operator
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]} # the zone of a pod's host
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}:operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "{{ $name }}:operator"}
subjects:
  - {kind: ServiceAccount, name: chronik-operator, namespace: {{ .Release.Namespace | quote }}}
---
# Kubernetes adds these rules to its role view, and through that to edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}:view
  labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
rules:
  - {apiGroups: [chronik.stream], resources: [chronikclusters, chroniktopics, chronikusers], verbs: [get, list, watch]}
---
# The roles edit and admin gain no access to data: they can already create pods, and read the administrator's Secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}:edit
  labels: {rbac.authorization.k8s.io/aggregate-to-edit: "true", rbac.authorization.k8s.io/aggregate-to-admin: "true"}
rules:
  - apiGroups: [chronik.stream]
    resources: [chronikclusters, chronikclusters/scale, chroniktopics, chronikusers]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
{{- end }}
