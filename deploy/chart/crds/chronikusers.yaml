---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: chronikusers.chronik.stream
spec:
  group: chronik.stream
  scope: Namespaced
  names: {kind: ChronikUser, plural: chronikusers, singular: chronikuser, categories: [chronik]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: Principal, type: string, jsonPath: .status.principal}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Waiting For, type: string, jsonPath: .status.waitingFor}
      schema:
        openAPIV3Schema:
          description: A user of a ChronikCluster. Its credentials are in the Secret that has this resource's name.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.size() <= 63
              message: the name must have at most 63 characters
            - rule: "!(self.spec.?name.orValue(self.metadata.name) in ['admin', 'chronik-operator', 'ANONYMOUS'])"
              message: the user names admin, chronik-operator and ANONYMOUS are reserved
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
                  description: The user's name. The default is the name of this resource.
                  type: string
                  maxLength: 64
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-zA-Z0-9][-a-zA-Z0-9._@]*$')
                      message: must have only letters, digits and the characters -._@, and begin with a letter or digit
                auth:
                  description: With certificate, the principal is User:CN=NAME. The HTTP port accepts only passwords.
                  type: string
                  default: password
                  enum: [password, certificate]
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: is immutable}
                acls:
                  description: All ACLs of the user. Others with its principal are deleted.
                  type: array
                  maxItems: 200
                  items:
                    type: object
                    required: [resource, operations]
                    x-kubernetes-validations:
                      - rule: has(self.name) != (self.resource == 'cluster')
                        message: name is required, except for the resource cluster, which has none
                      - rule: self.pattern == 'literal' || self.?name.orValue('*') != '*'
                        message: the pattern prefix needs the beginning of a name
                      - rule: >-
                          !has(self.name) || self.name == '*' || self.resource != 'topic' ||
                          self.name.matches('^[-a-zA-Z0-9._]+$')
                        message: >-
                          name must be a topic's name or *; for all names with one beginning, set pattern to prefix
                    properties:
                      resource: {type: string, enum: [topic, group, cluster, transactionalId]}
                      name:
                        type: string
                        minLength: 1
                        maxLength: 255
                        description: 'The name of the resource, or * for all.'
                      pattern: {type: string, default: literal, enum: [literal, prefix]}
                      operations:
                        type: array
                        minItems: 1
                        maxItems: 20
                        items:
                          type: string
                          enum: [all, read, write, create, delete, alter, describe, describe_configs, alter_configs,
                            cluster_action, idempotent_write]
                      permission: {type: string, default: allow, enum: [allow, deny]}
                      host:
                        description: The clients' IP address or network, or * for all.
                        type: string
                        default: '*'
                        maxLength: 50
                        x-kubernetes-validations:
                          - rule: >-
                              self == '*' || isIP(self) && ip.isCanonical(self) ||
                              isCIDR(self) && string(cidr(self).masked()) == self
                            message: must be *, an IP address or a network such as 10.0.0.0/8, in canonical form
                quotas:
                  description: All quotas of the user, per broker.
                  type: object
                  properties:
                    producerByteRate: &limit {type: integer, minimum: 1, maximum: 1000000000000000}
                    consumerByteRate: *limit
                    requestPercentage: *limit
                    controllerMutationRate: *limit
                onDelete:
                  description: >-
                    With revoke, deleting this resource deletes the user's password, API keys, ACLs and quotas.
                  type: string
                  default: revoke
                  enum: [revoke, keep]
                adopt:
                  description: >-
                    Lets this resource take over a user that it did not create, and replace its password and ACLs.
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
                principal: {type: string}
                secret: {type: string}
