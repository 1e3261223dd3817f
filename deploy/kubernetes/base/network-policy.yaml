# Without TLS, any process that reaches the peer port can act as a node.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: chronik
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: chronik}
  ingress:
    - ports: [{port: 9092}, {port: 6092}]
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: chronik}
