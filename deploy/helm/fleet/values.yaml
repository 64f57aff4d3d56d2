# The image from `deploy/package image`, in your registry. The default tag is the version of the chart.
# For Python and TypeScript, use the tag VERSION-code from `deploy/package code-image`, and set `config.robot.allow.shell: true`.
image:
  repository: fleet
  tag: ""

# Three nodes survive the loss of one. Before you lower this number, remove the last nodes with `fleetctl node remove`.
nodes: 3

# Lets the first pod store the join token for the others, which `helm install --wait` needs. The pods get a service account that
# can change only that secret. Leave it off in a fleet whose secret you have created yourself.
createToken: false

# The number of the user and the group. With `assigned`, the cluster chooses them, as OpenShift requires.
user: 7000

# The pod security level `restricted` requires a profile, such as {type: RuntimeDefault}. That one denies the sandbox of a browser:
# see docs/operations/install.md.
seccompProfile: {}

# The volume of each node. It must be fast at durable writes; a network file system is not.
storage:
  size: 10Gi
  className: ""

resources:
  requests: {cpu: 100m, memory: 256Mi}

# The content of fleetd.yaml. `${NAME}` in a value reads a variable of `envFrom`.
config: {}

# Variables, such as {FLEET_BROWSER_SANDBOX: "false"}.
env: {}

# Sources of variables, such as [{secretRef: {name: fleet-variables}}].
envFrom: []
