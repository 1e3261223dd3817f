# The images are REGISTRY/chronik:TAG and REGISTRY/chronik-operator:TAG.
registry: ""
tag: "" # default: the chart's appVersion

# The spec of a ChronikCluster that has the release's name. See `kubectl explain chronikcluster.spec`.
createCluster: true
cluster: {}
  # nodes: 3
  # storage: {size: 100Gi}

operator:
  enabled: true # one operator serves all clusters of its namespaces
  image: "" # overrides registry and tag
  namespaces: [] # to watch besides the release's own; the chart creates a Role in each
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 256Mi}
  env: []
  imagePullSecrets: [] # names
  nodeSelector: {}
  tolerations: []
