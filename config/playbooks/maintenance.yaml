# Maintains one node in eight steps, while the other nodes run the jobs. The playbook itself moves to another node if necessary.
#   fleetctl workflow deploy config/playbooks/maintenance.yaml
#   fleetctl submit fleet/maintenance --input '{"node": "node-2"}' --watch
document:
  dsl: 1.0.3
  namespace: fleet
  name: maintenance
  version: 1.1.0
  title: Maintain a node
  metadata:
    fleet:
      priority: critical
      # Its handlers also apply to a call that has got no answer.
      catchLost: true
input:
  schema:
    document:
      type: object
      required: [node]
      additionalProperties: false
      properties:
        node: { type: string, description: Name of the node }
        work:
          enum: [restart, manual]
          default: restart
          description: Restart the node, or wait for an approval while a person works on it
        backup: { type: boolean, default: true, description: Back up the site first; only for admins }
        drainSeconds: { type: integer, minimum: 0, maximum: 3000, default: 600, description: Time for running steps to end }
        monitorSeconds: { type: integer, minimum: 0, default: 300, description: Time before the last check }
  # The result is also the first `$context`.
  from: '${ {work: "restart", backup: true, drainSeconds: 600, monitorSeconds: 300} + . }'
use:
  functions:
    # Fails unless another node takes jobs. Without one, this job could not continue either.
    keepOneNode:
      do:
        - list:
            call: fleet/node-list
        - refuse:
            if: '${ any(.nodes[]; .name != $context.node and .state == "alive" and .slots > 0) | not }'
            raise:
              error:
                type: https://serverlessworkflow.io/spec/1.0.0/errors/runtime
                status: 409
                title: last node
                detail: No other node takes jobs. Use `fleetctl maintenance enable` and `fleetctl node restart --force`.
do:
  - lookUp:
      call: fleet/node-get
      with: { node: '${ .node }' }
      export: { as: '${ $context + {node: .name, wasDrained: (.state == "draining" or .state == "isolated")} }' }
  - check:
      call: keepOneNode
  - announce:
      call: fleet/announce
      with: { text: 'Node ${ $context.node } is in maintenance. Jobs run on the other nodes.' }
  - prepare:
      try:
        - drain:
            call: fleet/drain
            with: { node: '${ $context.node }', deadlineMs: '${ $context.drainSeconds * 1000 }' }
        # Somebody may have drained another node at the same time.
        - checkAgain:
            call: keepOneNode
        # The job leaves its robot during a wait, and a drained node does not get it back.
        - leave:
            wait: PT2S
        - wait:
            call: fleet/node-wait
            with: { node: '${ $context.node }', timeoutMs: '${ ($context.drainSeconds + 120) * 1000 }' }
            timeout: { after: PT1H }
        - backup:
            if: ${ $context.backup }
            call: fleet/backup
            timeout: { after: PT6H }
        - execute:
            do:
              - restart:
                  if: ${ $context.work == "restart" }
                  call: fleet/restart
                  with: { node: '${ $context.node }' }
              - manual:
                  if: ${ $context.work == "manual" }
                  call: approval
                  with: { title: 'Node ${ $context.node } is drained. Is the work on it complete?' }
      # The node is unchanged, so it can take jobs again.
      catch:
        do:
          - undo:
              if: ${ $context.wasDrained | not }
              call: fleet/node-resume
              with: { node: '${ $context.node }' }
          - stop:
              set: { error: '${ $error.detail // $error.title }' }
  - prepared:
      switch:
        - failed: { when: '${ .error != null }', then: finish }
  - complete:
      try:
        - verify:
            call: fleet/node-verify
            with: { node: '${ $context.node }', timeoutMs: 240000 }
        - resume:
            if: ${ $context.wasDrained | not }
            call: fleet/node-resume
            with: { node: '${ $context.node }' }
        - monitor:
            do:
              - observe:
                  wait: ${ "PT\($context.monitorSeconds)S" }
              - verify:
                  call: fleet/node-verify
                  with: { node: '${ $context.node }', timeoutMs: 30000 }
      # A node that fails its first check stays drained.
      catch:
        do:
          - stop:
              set: { error: '${ $error.detail // $error.title }' }
  - finish:
      set: { node: '${ $context.node }', error: '${ .error }' }
      export: { as: '${ $context + . }' }
  - endAnnouncement:
      call: fleet/announcement-clear
  - fail:
      if: ${ $context.error != null }
      do:
        - warn:
            call: fleet/notify
            with: { severity: critical, text: 'The maintenance of node ${ $context.node } failed. ${ $context.error }' }
        - stop:
            raise:
              error:
                type: https://serverlessworkflow.io/spec/1.0.0/errors/runtime
                status: 500
                title: maintenance failed
                detail: ${ $context.error }
  - report:
      call: fleet/notify
      with: { text: 'The maintenance of node ${ $context.node } is complete.' }
      output: { as: '${ {node: $context.node} }' }
