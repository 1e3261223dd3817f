# Three nodes with TLS for Kafka clients and between each other. Needs the secrets chronik-tls and chronik-peer-tls.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../three]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: chronik}
      spec:
        template:
          spec:
            containers:
              - name: chronik
                env:
                  - {name: CHRONIK_KAFKA_TLS, value: required}
                  - {name: CHRONIK_TLS_CERT, value: /tls/tls.crt}
                  - {name: CHRONIK_TLS_KEY, value: /tls/tls.key}
                  - {name: CHRONIK_PEER_TLS_CERT, value: /peer-tls/tls.crt}
                  - {name: CHRONIK_PEER_TLS_KEY, value: /peer-tls/tls.key}
                  - {name: CHRONIK_PEER_TLS_CA, value: /peer-tls/ca.crt}
                volumeMounts:
                  - {name: tls, mountPath: /tls, readOnly: true}
                  - {name: peer-tls, mountPath: /peer-tls, readOnly: true}
            volumes:
              - {name: tls, secret: {secretName: chronik-tls}}
              - {name: peer-tls, secret: {secretName: chronik-peer-tls}}
