# A single node, for development. It needs no disruption budget.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../base]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: chronik}
      spec:
        replicas: 1
        template:
          spec:
            containers:
              - name: chronik
                env:
                  - {name: CHRONIK_JOIN, $patch: delete}
                  - {name: CHRONIK_BOOTSTRAP_EXPECT, $patch: delete}
                  - {name: CHRONIK_SET, $patch: delete}
  - patch: |
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: chronik}
      $patch: delete
