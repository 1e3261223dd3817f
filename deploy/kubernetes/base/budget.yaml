apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: chronik
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: IfHealthyBudget # never AlwaysAllow: a node that is not ready may hold the only copy
  selector:
    matchLabels: {app.kubernetes.io/name: chronik}
