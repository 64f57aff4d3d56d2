# Compresses the old logs of nodes whose disk is almost full. It deletes no jobs, results or backups.
#   fleetctl workflow deploy config/playbooks/free-disk.yaml
document:
  dsl: 1.0.3
  namespace: fleet
  name: free-disk
  version: 1.1.0
  title: Free disk space
  metadata:
    fleet:
      priority: critical
      # Only one job runs. It also handles the alerts that fire during its pause.
      schedule: { overlap: drop }
      # Its handlers also apply to a call that has got no answer.
      catchLost: true
schedule:
  on:
    one:
      with: { type: fleet.alert.firing, data: '${ .name == "DiskSpaceLow" }' }
do:
  - settings:
      set:
        alert: DiskSpaceLow
        # Logs of the last day remain searchable.
        olderThanMs: 86400000
        # The time between two nodes.
        pause: PT1M
        handled: []
      export: { as: '${ . }' }
  # The event may be old or from another site. So the playbook asks which alerts fire now.
  - find:
      call: fleet/alert-list
      export:
        as: >-
          ${ [.alerts[] | select(.name == $context.alert and .state == "firing") | .node // empty] as $nodes
          | $context + {node: ($nodes - $context.handled)[0]} }
  - decide:
      switch:
        - done: { when: '${ $context.node == null }', then: end }
      output: { as: '${ {handled: $context.handled} }' }
  - act:
      try:
        - archive:
            call: fleet/logs-archive
            with: { node: '${ $context.node }', olderThanMs: '${ $context.olderThanMs }' }
        # `fleet/store-compact` frees more, but it restarts the node. So a person decides.
        - report:
            call: fleet/notify
            with:
              text: >-
                The logs of node ${ $context.node } are archived. If its disk stays full, run `fleetctl store compact`.
      catch:
        do:
          - warn:
              call: fleet/notify
              with: { severity: warning, text: 'No space was freed on node ${ $context.node }. ${ $error.detail }' }
  - pause:
      wait: ${ $context.pause }
      export: { as: '${ $context | .handled += [.node] }' }
      then: find
