# Adds robots while jobs pile up. Fleet starts no machines: the playbook resumes drained nodes with the tag `spare`, one at a time.
# When none is left, it calls your webhook once. It never drains a node again.
#   fleetctl workflow deploy config/playbooks/scale.yaml
document:
  dsl: 1.0.3
  namespace: fleet
  name: scale
  version: 1.1.0
  title: Add robots for a long queue
  metadata:
    fleet:
      # The job passes the waiting ones, but it needs a free slot.
      priority: critical
      schedule: { overlap: drop }
schedule:
  on:
    one:
      with: { type: fleet.alert.firing, data: '${ .name == "QueueBackup" }' }
do:
  - settings:
      set:
        alert: QueueBackup
        tag: spare
        # A URL that starts a machine, or null.
        webhook: null
        # The time in which the queue can shrink before the next step.
        pause: PT10M
      export: { as: '${ . }' }
  # The event may be old or from another site. So the playbook asks which alerts fire now.
  - find:
      call: fleet/alert-list
      output: { as: '${ {firing: any(.alerts[]; .name == $context.alert and .state == "firing")} }' }
  - decide:
      switch:
        - done: { when: '${ .firing | not }', then: end }
  - spares:
      call: fleet/node-list
      output:
        as: '${ {node: [.nodes[] | select(.state == "draining" and any(.tags[]; . == $context.tag)) | .name][0]} }'
  - choose:
      switch:
        - none: { when: '${ .node == null }', then: ask }
  - resume:
      call: fleet/scale
      with: { node: '${ .node }' }
  - report:
      call: fleet/notify
      with: { text: 'The spare node ${ .name } takes jobs because of ${ $context.alert }.' }
  - pause:
      wait: ${ $context.pause }
      then: find
  - ask:
      call: fleet/notify
      with: { severity: warning, text: 'Jobs pile up, and no spare node is left. Add a machine.' }
  - order:
      if: ${ $context.webhook != null }
      call: http
      with: { method: post, endpoint: '${ $context.webhook }', body: { alert: '${ $context.alert }' } }
  # A further event starts no job during this time.
  - rest:
      wait: ${ $context.pause }
