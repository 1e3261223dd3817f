---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: chronikclusters.chronik.stream
spec:
  group: chronik.stream
  scope: Namespaced
  names: {kind: ChronikCluster, plural: chronikclusters, singular: chronikcluster, categories: [chronik]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.nodes, statusReplicasPath: .status.readyNodes}
      additionalPrinterColumns:
        - {name: Nodes, type: integer, jsonPath: .spec.nodes}
        - {name: Phase, type: string, jsonPath: .status.phase}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Waiting For, type: string, jsonPath: .status.waitingFor}
      schema:
        openAPIV3Schema:
          description: A cluster of Chronik brokers.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
              message: the name must have at most 40 lowercase letters, digits and hyphens, and begin with a letter
            - rule: self.spec.nodes >= 3 || oldSelf.spec.nodes < 3 || !oldSelf.?status.?clusterID.hasValue()
              fieldPath: .spec.nodes
              message: a cluster that has started cannot shrink below 3 nodes
            # A larger size can be taken back as long as no volume has it.
            - rule: >-
                !quantity(self.spec.storage.size).isLessThan(quantity(oldSelf.spec.storage.size)) ||
                has(oldSelf.status) && has(oldSelf.status.volumeSize) &&
                !quantity(self.spec.storage.size).isLessThan(quantity(oldSelf.status.volumeSize))
              fieldPath: .spec.storage.size
              message: volumes cannot shrink
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              type: object
              required: [image]
              x-kubernetes-validations:
                - rule: '!has(self.backup) && !has(self.restore) || has(self.objectStore)'
                  message: backup and restore need objectStore
                - rule: '!has(self.restore) || has(oldSelf.restore) && self.restore == oldSelf.restore'
                  message: restore can be set only when the cluster is created
              properties:
                image:
                  description: The image of the brokers. A change restarts them one at a time.
                  type: string
                  maxLength: 512
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-zA-Z0-9][-a-zA-Z0-9._:/@]*$')
                      message: must be an image, such as example.org/chronik:v1.2.3
                nodes:
                  description: The number of brokers.
                  type: integer
                  default: 3
                  minimum: 1
                  maximum: 100
                  x-kubernetes-validations:
                    - {rule: self != 2, message: 'must be 1, or at least 3: two nodes survive no failure'}
                storage:
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: has(self.class) == has(oldSelf.class) && (!has(self.class) || self.class == oldSelf.class)
                      message: class is immutable
                  properties:
                    size:
                      description: The size of each node's volume. It can grow if the storage class allows that.
                      type: string
                      default: 20Gi
                      maxLength: 16
                      x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]{0,5}([.][0-9]{1,2})?[MGT]i?$')
                          message: must be a size such as 100Gi
                    class:
                      description: The storage class. The default is that of the Kubernetes cluster.
                      type: string
                      maxLength: 253
                      pattern: ^([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$
                resources:
                  description: >-
                    The resources of each node. The memory limit defaults to the request or to 2Gi, and the CPU request
                    to the limit or to 500m. Avoid a CPU limit, because a throttled node misses heartbeats.
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: >-
                        !self.?requests.?cpu.hasValue() || !self.?limits.?cpu.hasValue() ||
                        !quantity(string(self.requests.cpu)).isGreaterThan(quantity(string(self.limits.cpu)))
                      message: requests.cpu must not exceed limits.cpu
                    - rule: >-
                        !self.?requests.?memory.hasValue() || !self.?limits.?memory.hasValue() ||
                        !quantity(string(self.requests.memory)).isGreaterThan(quantity(string(self.limits.memory)))
                      message: requests.memory must not exceed limits.memory
                  properties:
                    requests: &amounts
                      type: object
                      properties:
                        cpu:
                          x-kubernetes-int-or-string: true
                          minimum: 0
                          maxLength: 16
                          pattern: ^[0-9]+([.][0-9]+)?m?$
                        memory:
                          x-kubernetes-int-or-string: true
                          minimum: 0
                          maxLength: 16
                          pattern: ^[0-9]+([.][0-9]+)?([kMGT]|[KMGT]i)?$
                    limits: *amounts
                config:
                  description: >-
                    Broker configs by Kafka's names, as strings or integers. A change restarts the brokers one at a
                    time.
                  type: object
                  maxProperties: 200
                  additionalProperties: {x-kubernetes-int-or-string: true}
                  x-kubernetes-validations:
                    - rule: self.all(k, k.matches('^[a-z][a-z0-9._]*$'))
                      message: keys must be names of broker configs, such as num.partitions
                    - rule: "!('chronik.draining' in self) && !('ssl.principal.mapping.rules' in self)"
                      message: >-
                        the operator depends on chronik.draining and ssl.principal.mapping.rules, so they cannot be set
                    - rule: "!('backup.interval.ms' in self) && !('backup.retention.ms' in self)"
                      message: set the interval and the retention of backups in spec.backup
                listeners:
                  description: More ports for Kafka clients, with a Service for each node. Clients must authenticate.
                  type: array
                  maxItems: 8
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  x-kubernetes-validations:
                    - rule: self.all(a, self.exists_one(b, b.port == a.port))
                      message: each listener needs its own port
                  items:
                    type: object
                    required: [name, port]
                    x-kubernetes-validations:
                      - rule: self.tls || !has(self.certificateSecret)
                        message: certificateSecret needs tls
                      - rule: self.type == 'loadBalancer' || !has(self.sourceRanges)
                        message: sourceRanges needs the type loadBalancer
                      - rule: self.type != 'nodePort' || !has(self.advertisedPort)
                        message: a listener of the type nodePort advertises its node ports, not advertisedPort
                      - rule: self.type != 'internal' || has(self.host) || !has(self.advertisedPort)
                        message: advertisedPort needs host
                      - rule: self.type == 'nodePort' || !has(self.host) || self.host.contains('{node}')
                        message: host must contain {node}, because each node needs its own address
                    properties:
                      name:
                        type: string
                        maxLength: 15
                        x-kubernetes-validations:
                          - rule: self.matches('^[a-z][a-z0-9]*$') && !(self in ['plaintext', 'peer', 'http'])
                            message: must have only lowercase letters and digits, and not be plaintext, peer or http
                      port:
                        description: The port in the pod.
                        type: integer
                        minimum: 1024
                        maximum: 65535
                        x-kubernetes-validations:
                          - rule: '!(self in [6092, 7946, 9092, 9093])'
                            message: 'the ports 6092, 7946, 9092 and 9093 are in use'
                      type:
                        description: The type of the Services. Use internal behind your own proxy or ingress.
                        type: string
                        default: internal
                        enum: [internal, nodePort, loadBalancer]
                      host:
                        description: >-
                          The host that clients are told to connect to; {node} stands for a pod's ordinal. The default
                          is the
                          address of the pod, of its host, or of its load balancer.
                        type: string
                        maxLength: 200
                        pattern: ^([a-z0-9]|\{node\})([-a-z0-9.]|\{node\})*$
                      advertisedPort:
                        description: The port that clients are told to connect to. The default is port.
                        type: integer
                        minimum: 1
                        maximum: 65535
                      tls: {type: boolean, default: true, description: Whether clients must use TLS.}
                      certificateSecret: &name
                        description: >-
                          A Secret with tls.crt and tls.key, in place of a certificate from the operator's CA.
                        type: string
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      annotations:
                        description: Annotations of the Services. In values, {node} stands for a pod's ordinal.
                        type: object
                        maxProperties: 50
                        additionalProperties: {type: string}
                        x-kubernetes-validations: &keys
                          - rule: >-
                              self.all(k,
                              k.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-\\w.]{0,61}[A-Za-z0-9])?$'))
                            message: keys must be names such as example.org/team
                      sourceRanges:
                        description: The networks that the load balancers accept clients from.
                        type: array
                        maxItems: 100
                        items: {type: string, format: cidr}
                tls:
                  type: object
                  default: {}
                  properties:
                    certificateLifetime:
                      description: >-
                        The lifetime of the certificates of nodes and users. They are renewed after two thirds of it.
                      type: string
                      default: 2160h
                      maxLength: 18
                      x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,5}[hms]){1,3}$') && duration(self) >= duration('10m')
                          message: must be a duration of at least 10m, such as 2160h
                    caGeneration:
                      description: Raise it to replace the CAs and their keys.
                      type: integer
                      default: 1
                      minimum: 1
                      maximum: 1000000
                      x-kubernetes-validations:
                        - {rule: self >= oldSelf, message: cannot be lowered}
                    caOverlap:
                      description: >-
                        How long clients get to read their Secrets again, after each step of replacing the CAs.
                      type: string
                      default: 720h
                      maxLength: 18
                      x-kubernetes-validations:
                        - {rule: "self.matches('^([0-9]{1,5}[hms]){1,3}$')", message: must be a duration such as 720h}
                objectStore:
                  description: Where backups and tiered storage go.
                  type: object
                  x-kubernetes-validations:
                    - {rule: has(self.url) != has(self.claim), message: set either url or claim}
                    - rule: has(self.url) || !has(self.credentialsSecret) && !has(self.caSecret)
                      message: credentialsSecret and caSecret need url
                  properties:
                    url: &url
                      description: An S3 location, such as s3://BUCKET/PREFIX?region=eu-west-1.
                      type: string
                      maxLength: 1024
                      x-kubernetes-validations:
                        - rule: self.matches('^s3://[^@/?\\s][^@\\s]*$')
                          message: must be s3://BUCKET/PREFIX, without credentials
                    claim:
                      <<: *name
                      description: A PersistentVolumeClaim that all nodes can mount (ReadWriteMany).
                    credentialsSecret:
                      <<: *name
                      description: >-
                        A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, optionally, AWS_SESSION_TOKEN.
                    caSecret:
                      <<: *name
                      description: >-
                        A Secret whose ca.crt has the CAs that the nodes trust as clients, in place of the public ones.
                mirrorSources:
                  <<: *name
                  description: >-
                    A Secret with a key NAME.yaml for each cluster that topics may be mirrored from, and the passwords
                    and certificates that those files name.
                notifyTargets:
                  <<: *name
                  description: >-
                    A Secret with a key NAME.yaml for each webhook that alerts may be sent to, and the certificates
                    that those files name.
                backup:
                  description: The schedule of backups.
                  type: object
                  required: [interval]
                  properties:
                    interval:
                      type: string
                      maxLength: 18
                      x-kubernetes-validations:
                        - rule: >-
                            self.matches('^([0-9]{1,5}[hms]){1,3}$') &&
                            duration(self) >= duration('1s') && duration(self) <= duration('8760h')
                          message: must be a duration from 1s to 8760h, such as 15m
                    retention:
                      description: The age at which a backup is deleted. The newest complete one is always kept.
                      type: string
                      default: 24h
                      maxLength: 18
                      x-kubernetes-validations:
                        - {rule: "self.matches('^([0-9]{1,5}[hms]){1,3}$')", message: must be a duration such as 168h}
                restore:
                  description: Creates the cluster from a backup. It has no effect on volumes that have data.
                  type: object
                  properties:
                    from:
                      <<: *url
                      description: The location of the backups. The default is objectStore, whose credentials it uses.
                    point:
                      description: The ID of a point or of a cluster. The default is the newest complete point.
                      type: string
                      maxLength: 200
                      pattern: ^\S+$
                    at:
                      description: Restores the newest complete point that began by this time.
                      type: string
                      format: date-time
                      maxLength: 40
                      pattern: ^[-0-9]+T[0-9:.]+(Z|[-+][0-9:]+)$
                pod:
                  description: Settings of the pods. A change restarts the brokers one at a time.
                  type: object
                  default: {}
                  properties:
                    labels: &labels
                      type: object
                      maxProperties: 50
                      additionalProperties:
                        type: string
                        maxLength: 63
                        pattern: '^([A-Za-z0-9]([-\w.]*[A-Za-z0-9])?)?$'
                      x-kubernetes-validations: *keys
                    annotations:
                      type: object
                      maxProperties: 50
                      additionalProperties: {type: string}
                      x-kubernetes-validations: *keys
                    env:
                      description: >-
                        Environment variables, such as CHRONIK_LOG_FORMAT. The operator's own flags override them.
                      type: object
                      maxProperties: 50
                      additionalProperties: {type: string}
                      x-kubernetes-validations:
                        - rule: "self.all(k, k.matches('^[A-Za-z_]\\\\w*$'))"
                          message: keys must be names of variables
                        - rule: >-
                            self.all(k,
                            !k.matches('^CHRONIK_(NODE_ID|JOIN|SET|RACK|LISTENER|GOSSIP_KEY|BOOTSTRAP_EXPECT|RESTORE.*)$'))
                          message: >-
                            the operator sets the node ids, racks, listeners, configs, gossip, bootstrap and restore
                            itself
                    nodeSelector: *labels
                    tolerations:
                      type: array
                      maxItems: 50
                      items:
                        type: object
                        x-kubernetes-validations:
                          - rule: "self.?operator.orValue('') == 'Exists' ? !has(self.value) : has(self.key)"
                            message: needs a key, or the operator Exists without a value
                          - rule: "!has(self.tolerationSeconds) || self.?effect.orValue('') == 'NoExecute'"
                            message: tolerationSeconds needs the effect NoExecute
                        properties:
                          key: {type: string}
                          operator: {type: string, enum: [Equal, Exists]}
                          value: {type: string}
                          effect: {type: string, enum: [NoSchedule, PreferNoSchedule, NoExecute]}
                          tolerationSeconds: {type: integer, minimum: 0, maximum: 1000000000}
                    priorityClassName:
                      <<: *name
                      description: The priority class.
                    serviceAccountName:
                      <<: *name
                      description: The service account, for the IAM role of the object store. Its token is not mounted.
                    imagePullSecrets:
                      type: array
                      maxItems: 20
                      items:
                        <<: *name
                        description: The name of a Secret.
                    spread:
                      description: Whether the nodes must be on different hosts, or are where that is possible.
                      type: string
                      default: preferred
                      enum: [preferred, required]
                    terminationGracePeriodSeconds:
                      description: How long a pod may take to stop. It waits up to 40 s less until stopping is safe.
                      type: integer
                      default: 120
                      minimum: 45
                      maximum: 86400
                upgrade:
                  description: With auto, the feature level is raised after an upgrade. That cannot be undone.
                  type: string
                  default: manual
                  enum: [manual, auto]
                rebalance:
                  description: With auto, a new broker gets its share of the existing replicas.
                  type: string
                  default: auto
                  enum: [auto, manual]
                volumes:
                  description: >-
                    With delete, claims are deleted when their broker is removed, and when this resource is deleted.
                  type: string
                  default: keep
                  enum: [keep, delete]
                paused:
                  description: Keeps the operator from touching the cluster, its topics and its users.
                  type: boolean
            status:
              type: object
              default: {observedGeneration: 0} # so that helm --wait does not take a new resource for ready
              properties:
                observedGeneration: {type: integer, description: The generation of the spec that this status is about.}
                waitingFor:
                  type: string
                  description: What the operator is waiting for. Empty when the resource is ready.
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, lastTransitionTime]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer}
                      lastTransitionTime: {type: string, format: date-time}
                phase: {type: string}
                clusterID: {type: string}
                featureLevel: {type: integer}
                readyNodes: {type: integer}
                volumeSize: {type: string, maxLength: 32, description: The largest size that a claim has been granted.}
                bootstrapServers: {type: string}
                nodes:
                  type: array
                  items:
                    type: object
                    properties:
                      pod: {type: string}
                      broker: {type: integer}
                      settled: {type: boolean, description: 'Whether it is ready, active and in sync.'}
                listeners:
                  type: array
                  items:
                    type: object
                    properties:
                      name: {type: string}
                      bootstrapServers: {type: string}
                dynamicConfigs:
                  description: The configs that the operator has set in the cluster's metadata.
                  type: array
                  items: {type: string}
