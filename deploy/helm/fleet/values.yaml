# The image from `deploy/package image`, in your registry. The default tag is the version of the chart.
image:
  repository: fleet
  tag: ""

# Three nodes survive the loss of one. Before you lower this number, remove the last nodes with `fleetctl node remove`.
nodes: 3

# The volume of each node. It must be fast at durable writes; a network file system is not.
storage:
  size: 10Gi
  className: ""

resources:
  requests: {cpu: 100m, memory: 256Mi}

# The content of fleetd.yaml. `${NAME}` in a value reads a variable of `envFrom`.
config: {}

# Sources of variables, such as [{secretRef: {name: fleet-variables}}].
envFrom: []
