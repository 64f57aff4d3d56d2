# A Demon ritual: waits for a payment, and sends a reminder if a timer fires first.
id: reminder
version: '1.0'
name: Payment reminder

states:
  - name: Start
    type: task
    action:
      functionRef:
        refName: scheduleTimer
        arguments: {delaySeconds: '${ .seconds // 1 }'}

  - name: Wait
    type: event
    on:
      - {eventRef: 'invoice.paid:v1', transition: Thank}
      - {eventRef: 'timer.fired:v1', transition: Remind}

  - name: Remind
    type: task
    action:
      functionRef:
        refName: echo
        arguments: {message: The invoice is still open.}
    end: true

  - name: Thank
    type: task
    action:
      functionRef:
        refName: echo
        arguments: {message: 'Received ${ .amount } EUR.'}
    end: true
