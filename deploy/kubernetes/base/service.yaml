# Gives each pod its name, and clients one to begin with: chronik:9092.
apiVersion: v1
kind: Service
metadata:
  name: chronik
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a node that catches up, or waits for its turn to stop, still serves
  selector: {app.kubernetes.io/name: chronik}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 6092}
