{{- /* The names are fixed, so a namespace cannot get a second operator. */}}
{{- if .Values.operator.enabled }}
{{- $namespaces := prepend (.Values.operator.namespaces | default list) .Release.Namespace | uniq }}
{{- range $namespaces }}
{{- $role := lookup "rbac.authorization.k8s.io/v1" "Role" . "chronik-operator" }}
{{- $owner := dig "metadata" "annotations" "meta.helm.sh/release-name" $.Release.Name $role }}
{{- if ne $owner $.Release.Name }}
{{- fail (printf "the operator of release %s already serves namespace %s; add --set operator.enabled=false" $owner .) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: chronik-operator
  namespace: {{ .Release.Namespace | quote }}
{{- range $namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chronik-operator
  namespace: {{ quote . }}
rules:
  - {apiGroups: [chronik.stream], resources: [chronikclusters], verbs: [get, list, watch]}
  - {apiGroups: [chronik.stream], resources: [chroniktopics], verbs: [list, watch, patch]} # its finalizer
  - {apiGroups: [chronik.stream], resources: [chronikusers], verbs: [list, watch]}
  - apiGroups: [chronik.stream]
    resources: [chronikclusters/status, chroniktopics/status, chronikusers/status]
    verbs: [update]
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, patch]} # the label with the zone
  - {apiGroups: [""], resources: [pods], verbs: [delete]} # broken pods, which the budget would protect
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, patch, delete]}
  - {apiGroups: [""], resources: [services], verbs: [get, list, watch, create, patch, delete]}
  # With OwnerReferencesPermissionEnforcement, changing an object's owner needs the permission to delete it.
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, create, patch, delete]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, create, patch]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, create, patch]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chronik-operator
  namespace: {{ quote . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: chronik-operator}
subjects:
  - {kind: ServiceAccount, name: chronik-operator, namespace: {{ $.Release.Namespace | quote }}}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chronik-operator
  namespace: {{ .Release.Namespace | quote }}
  labels: {app.kubernetes.io/name: chronik-operator}
spec:
  replicas: 1
  strategy: {type: Recreate} # two releases would undo each other's pod templates
  selector:
    matchLabels: {app.kubernetes.io/name: chronik-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: chronik-operator}
    spec:
      serviceAccountName: chronik-operator
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.operator.imagePullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      nodeSelector: {{ toJson .Values.operator.nodeSelector }}
      tolerations: {{ toJson .Values.operator.tolerations }}
      containers:
        - name: operator
          image: {{ .Values.operator.image | default (include "chronik.image" (list $ "chronik-operator")) | quote }}
          args: ["--namespaces={{ join "," $namespaces }}"]
          env: {{ toJson .Values.operator.env }}
          ports:
            - {name: metrics, containerPort: 8080}
            - {name: health, containerPort: 8081}
          readinessProbe:
            httpGet: {path: /readyz, port: health}
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            timeoutSeconds: 5
          resources: {{ toJson .Values.operator.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
{{- end }}
