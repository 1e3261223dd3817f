---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: chroniktopics.chronik.stream
spec:
  group: chronik.stream
  scope: Namespaced
  names: {kind: ChronikTopic, plural: chroniktopics, singular: chroniktopic, categories: [chronik]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: Partitions, type: integer, jsonPath: .status.partitions}
        - {name: Replicas, type: integer, jsonPath: .status.replicas}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Waiting For, type: string, jsonPath: .status.waitingFor}
      schema:
        openAPIV3Schema:
          description: A topic of a ChronikCluster. What its spec omits is left alone.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: has(self.spec.name) || self.metadata.name.size() <= 249
              message: the name of a topic has at most 249 characters
            # A larger number can be taken back as long as the topic does not have it.
            - rule: >-
                !has(self.spec.partitions) || self.spec.partitions >= oldSelf.spec.?partitions.orValue(0) ||
                self.spec.partitions >= oldSelf.?status.?partitions.orValue(
                  oldSelf.?status.?observedGeneration.orValue(0) > 0 ? 0 : oldSelf.spec.partitions)
              fieldPath: .spec.partitions
              message: partitions cannot be removed
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              type: object
              required: [cluster]
              x-kubernetes-validations:
                - rule: has(self.name) == has(oldSelf.name) && (!has(self.name) || self.name == oldSelf.name)
                  message: name is immutable
              properties:
                cluster:
                  description: The name of a ChronikCluster in the same namespace.
                  type: string
                  maxLength: 40
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                      message: must be the name of a ChronikCluster in the same namespace
                    - {rule: self == oldSelf, message: is immutable}
                name:
                  description: The topic's name. The default is the name of this resource.
                  type: string
                  maxLength: 249
                  x-kubernetes-validations:
                    - rule: self.matches('^[-a-zA-Z0-9._]+$') && !(self in ['.', '..'])
                      message: must have only letters, digits, periods, underscores and hyphens
                partitions:
                  type: integer
                  minimum: 1
                  maximum: 100000
                  description: The number of partitions. It can only grow.
                replicas: {type: integer, minimum: 1, maximum: 100, description: The replication factor.}
                config:
                  description: Topic configs, as strings or integers. A key that is removed here returns to its default.
                  type: object
                  maxProperties: 100
                  additionalProperties: {x-kubernetes-int-or-string: true}
                  x-kubernetes-validations:
                    - rule: self.all(k, k.matches('^[a-z][a-z0-9._]*$'))
                      message: keys must be names of topic configs, such as retention.ms
                onDelete:
                  description: With delete, deleting this resource deletes the topic and its records.
                  type: string
                  default: keep
                  enum: [keep, delete]
                adopt:
                  description: Lets this resource manage a topic that it did not create.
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
                creating: {type: boolean, description: The operator has begun to create the topic.}
                topicID: {type: string, description: The id of the topic that this resource manages.}
                partitions: {type: integer}
                replicas: {type: integer}
                configs: {type: array, items: {type: string}, description: The configs that the operator has set.}
                mirrorSource: {type: string, description: The source of a mirror topic. The operator does not create such a topic again.}
