# One address for each node: a Kafka client must reach the very node that leads a partition.
apiVersion: v1
kind: Service
metadata:
  name: chronik-0
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # keeps the client's address, for quotas and the brake on guessing
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: chronik-0}
  ports: [{name: public, port: 9094}]
---
apiVersion: v1
kind: Service
metadata:
  name: chronik-1
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # keeps the client's address, for quotas and the brake on guessing
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: chronik-1}
  ports: [{name: public, port: 9094}]
---
apiVersion: v1
kind: Service
metadata:
  name: chronik-2
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # keeps the client's address, for quotas and the brake on guessing
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: chronik-2}
  ports: [{name: public, port: 9094}]
