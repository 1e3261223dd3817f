# Three nodes, on different hosts where there are enough. Needs the secret chronik-gossip: see docs/kubernetes/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [statefulset.yaml, service.yaml, budget.yaml, network-policy.yaml]
labels:
  - pairs: {app.kubernetes.io/name: chronik}
