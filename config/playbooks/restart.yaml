# Restarts nodes that run out of memory: one at a time, each at most once, and never one whose vote the site needs.
#   fleetctl workflow deploy config/playbooks/restart.yaml
document:
  dsl: 1.0.3
  namespace: fleet
  name: restart
  version: 1.1.0
  title: Restart a node that runs out of memory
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
      with: { type: fleet.alert.firing, data: '${ .name == "HighMemoryUsage" }' }
do:
  - settings:
      set:
        alert: HighMemoryUsage
        # The least time between two restarts.
        pause: PT30M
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
        - restart:
            call: fleet/restart
            with: { node: '${ $context.node }' }
            # A repeat on another robot would restart the node twice.
            metadata: { fleet: { onLost: fail } }
        # The job leaves its robot during a wait, so it does not delay the restart of its own node.
        - leave:
            wait: PT2S
        - verify:
            call: fleet/node-verify
            with: { node: '${ $context.node }', timeoutMs: 240000 }
        - report:
            call: fleet/notify
            with: { text: 'Node ${ $context.node } was restarted because of ${ $context.alert }.' }
      catch:
        do:
          - warn:
              call: fleet/notify
              with: { severity: critical, text: 'The restart of node ${ $context.node } failed. ${ $error.detail }' }
  - pause:
      wait: ${ $context.pause }
      export: { as: '${ $context | .handled += [.node] }' }
      then: find
