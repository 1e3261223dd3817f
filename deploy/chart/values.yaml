# The images are REGISTRY/chronik:TAG and REGISTRY/chronik-operator:TAG. In a checkout, the defaults name the images of
# `make images`. In a published release, they name its own.
registry: ""
tag: "" # default: the chart's appVersion

# The spec of a ChronikCluster that has the release's name. See `kubectl explain chronikcluster.spec`.
createCluster: true
cluster: {}
  # nodes: 3
  # storage: {size: 100Gi}
  # notifyTargets: targets # a Secret with a key NAME.yaml for each webhook

operator:
  enabled: true # one operator serves all clusters of its namespaces
  clusterRoles: true # to read the zones of hosts, and to add the resources to the roles admin, edit and view
  image: "" # overrides registry and tag
  namespaces: [] # to watch besides the release's own; the chart creates a Role in each
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 256Mi}
  env: []
  imagePullSecrets: [] # names
  nodeSelector: {}
  tolerations: []
