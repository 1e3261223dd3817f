apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chronik
spec:
  replicas: 3
  serviceName: chronik
  podManagementPolicy: Parallel # no node is ready before a majority has met
  selector:
    matchLabels: {app.kubernetes.io/name: chronik}
  template:
    metadata:
      labels: {app.kubernetes.io/name: chronik}
    spec:
      terminationGracePeriodSeconds: 600 # more than CHRONIK_STOP_WAIT
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # else each start walks over all segments
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: chronik}
      containers:
        - name: chronik
          image: chronik:dev
          # What refers to a variable stands here and not in env, where a patch could move it before that variable.
          # There is no --node-id: each node draws one and keeps it in its volume.
          args:
            - serve
            - --data-dir=/data
            - --kafka-listen=0.0.0.0:9092
            - --kafka-advertise=$(POD_NAME).chronik.$(POD_NAMESPACE).svc:9092
            - --peer-listen=0.0.0.0:9093
            - --peer-advertise=$(POD_NAME).chronik.$(POD_NAMESPACE).svc:9093
            - --gossip-listen=0.0.0.0:7946
            - --gossip-advertise=[$(POD_IP)]:7946 # IPv4 or IPv6; the name may not resolve yet, or to the pod before
            - --http-listen=0.0.0.0:6092
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: CHRONIK_RACK # empty unless Kubernetes copies the host's zone to the pod (PodTopologyLabelsAdmission)
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: CHRONIK_GOSSIP_KEY
              valueFrom: {secretKeyRef: {name: chronik-gossip, key: key}}
            - {name: CHRONIK_JOIN, value: "chronik-0.chronik:7946,chronik-1.chronik:7946,chronik-2.chronik:7946"}
            - {name: CHRONIK_BOOTSTRAP_EXPECT, value: "3"}
            - {name: CHRONIK_SET, value: default.replication.factor=3}
            - {name: CHRONIK_BOOTSTRAP_SERVER, value: /data/admin.sock} # kubectl exec needs neither TLS nor a password
            - {name: CHRONIK_STOP_WAIT, value: 570s}
            - {name: CHRONIK_WATCHDOG, value: 1s}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peer, containerPort: 9093}
            - {name: http, containerPort: 6092}
          readinessProbe: # a roll and the budget wait until the node's replicas have caught up
            httpGet: {path: "/readyz?settled=true", port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe: # also passes during a long recovery, so there is no startup probe
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30 # a stuck node does not get the long grace
          resources: # no limit of CPU: a throttled node misses heartbeats
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
