# Drains a node that runs but is unhealthy, and resumes it when its alert has ended. It drains one node at a time, and never the
# last one that takes jobs.
#   fleetctl workflow deploy config/playbooks/drain.yaml
document:
  dsl: 1.0.3
  namespace: fleet
  name: drain
  version: 1.1.0
  title: Drain an unhealthy node
  metadata:
    fleet:
      priority: critical
      # Only one job runs. It also handles the alerts that fire in the meantime.
      schedule: { overlap: drop }
      # Its handlers also apply to a call that has got no answer.
      catchLost: true
schedule:
  on:
    one:
      with: { type: fleet.alert.firing, data: '${ .name == "ServiceDown" }' }
use:
  functions:
    # The nodes for which the alert fires now. The event may be old or from another site.
    firing:
      call: fleet/alert-list
      output:
        as: '${ [.alerts[] | select(.name == $context.alert and .state == "firing") | .node // empty] }'
    # The nodes that take jobs.
    working:
      call: fleet/node-list
      output:
        as: '${ [.nodes[] | select(.state == "alive" and .slots > 0) | .name] }'
do:
  - settings:
      set:
        alert: ServiceDown
        # Jobs that still run after this time move to other nodes.
        deadlineMs: 60000
        # The time between two looks at the alert.
        interval: PT5M
        handled: []
      export: { as: '${ . }' }
  - alerts:
      call: firing
      export: { as: '${ $context + {firing: .} }' }
  # A node that is down or drained needs no drain. The last healthy node must stay.
  - choose:
      call: working
      export:
        as: >-
          ${ (. - $context.firing) as $healthy
          | $context + {node: (if $healthy == [] then null else (. - $healthy - $context.handled)[0] end)} }
  - decide:
      switch:
        - done: { when: '${ $context.node == null }', then: end }
      output: { as: '${ {handled: $context.handled} }' }
  - drain:
      call: fleet/drain
      with: { node: '${ $context.node }', deadlineMs: '${ $context.deadlineMs }' }
  # An error here must not leave the node drained.
  - report:
      try:
        - notify:
            call: fleet/notify
            with: { severity: warning, text: 'Node ${ $context.node } is drained because of ${ $context.alert }.' }
      catch: {}
  - pause:
      wait: ${ $context.interval }
  - look:
      call: firing
  - stay:
      switch:
        - unhealthy: { when: '${ any(. == $context.node) }', then: pause }
  # An operator may have isolated the node in the meantime.
  - lookUp:
      call: fleet/node-get
      with: { node: '${ $context.node }' }
  - resume:
      if: ${ .state != "isolated" }
      call: fleet/node-resume
      with: { node: '${ $context.node }' }
  - reportEnd:
      call: fleet/notify
      with: { text: '${ $context.alert } has ended. Node ${ $context.node } is ${ .state }.' }
      export: { as: '${ $context | .handled += [.node] }' }
      then: alerts
