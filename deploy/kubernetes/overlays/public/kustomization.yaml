# As tls, with a port for clients outside Kubernetes, who must log in. Set PUBLIC_DOMAIN to a domain of yours.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../tls, services.yaml]
labels:
  - pairs: {app.kubernetes.io/name: chronik}
patches:
  - target: {kind: StatefulSet}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: PUBLIC_DOMAIN, value: kafka.example.org}
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --listener=PUBLIC=0.0.0.0:9094 advertise=$(POD_NAME).$(PUBLIC_DOMAIN):9094 tls=required auth=required
  - target: {kind: NetworkPolicy}
    patch: |
      - {op: add, path: /spec/ingress/0/ports/-, value: {port: 9094}}
