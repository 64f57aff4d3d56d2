# Runs for each new file in a directory of a robot, which must be in its `robot.folders`.
#   fleetctl trigger create inbox --files /data/in --pattern '*.csv' --workflow docs/examples/trigger-files.yaml
document:
  dsl: 1.0.3
  namespace: examples
  name: trigger-files
  version: 1.0.0
  title: Register a file
do:
  - register:
      set:
        name: ${ .[0].data.name }
        bytes: ${ .[0].data.bytes }
