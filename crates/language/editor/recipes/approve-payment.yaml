title: Approve a payment
summary: Receives a request from another program, notifies the approvers in Slack, and pays once they agree.
start: {icon: globe, text: When a webhook is called}
tasks: [approval, http]
notes:
  - The caller posts `reference`, `recipient`, `amount` and `currency` as JSON. The API receives these four fields.
  - A request expires after three days.
  - A reference is sent to the API only once in 90 days. After a failed payment, continue its job or use a new reference.
questions:
  - {key: approver, label: Approver, help: The name of a user or role in Fleet., example: approver}
  - {key: slack, label: Slack, connection: slack, default: slack}
  - {key: channel, label: Channel, help: Invite your Slack app to it., example: '#finance'}
  - {key: api, label: Payment API, connection: http, default: payments}
  - {key: path, label: Path in the API, kind: endpoint, example: /payments}
---
document:
  dsl: 1.0.3
  namespace: <<namespace>>
  name: <<name>>
  version: 1.0.0
  title: Approve a payment
  metadata:
    fleet:
      start:
        webhook: {}
input:
  schema:
    document:
      type: object
      required: [reference, recipient, amount, currency]
      properties:
        reference: {type: string, minLength: 1, maxLength: 100}
        recipient: {type: string}
        amount: {type: number, exclusiveMinimum: 0}
        currency: {type: string, pattern: '^[A-Z]{3}$', examples: [EUR]}
do:
  - allowDenial:
      try:
        - approve:
            call: approval
            with:
              title: Pay ${ .amount } ${ .currency } to ${ .recipient }?
              show: [reference, recipient, amount, currency]
              by: <<approver>>
              within: P3D
              notify:
                via: slack
                connection: <<slack>>
                to: <<channel>>
      catch:
        errors:
          with:
            title: Approval denied
        do:
          - decline:
              set:
                denied: true
              then: end
  # A caller may repeat its request, and two approvers may each grant one copy.
  - claimReference:
      call: state.set
      with:
        key: <<name>>/${ .reference }
        value: ${ $workflow.id }
        ifVersion: 0
        expiresIn: 90d
  - refuseRepeat:
      if: ${ .changed | not }
      raise:
        error:
          type: https://serverlessworkflow.io/spec/1.0.0/errors/validation
          status: 409
          title: An earlier job has already used this reference
  - pay:
      call: http
      with:
        connection: <<api>>
        method: post
        endpoint: <<path>>
        # Send only the fields that the approver has seen.
        body:
          reference: ${ $workflow.input.reference }
          recipient: ${ $workflow.input.recipient }
          amount: ${ $workflow.input.amount }
          currency: ${ $workflow.input.currency }
      metadata:
        fleet:
          # After a crash, a person must check whether the payment was made.
          onLost: fail
---
tests:
  - name: an approved request is paid once
    input: {reference: TEST-1, recipient: Example Ltd, amount: 240, currency: EUR}
    replies:
      approve: {output: {}}
      claimReference: {output: {changed: true, version: 1}}
      pay: {output: {id: 7}}
    expect:
      output: {id: 7}
      runs: {pay: 1}
  - name: a repeated request is not paid again
    input: {reference: TEST-1, recipient: Example Ltd, amount: 240, currency: EUR}
    replies:
      approve: {output: {}}
      claimReference: {output: {changed: false, version: 1}}
    expect:
      error: {task: refuseRepeat}
      runs: {pay: 0}
  - name: a denied request is not paid
    input: {reference: TEST-1, recipient: Example Ltd, amount: 240, currency: EUR}
    replies:
      approve: {error: {type: authorization, status: 403, title: Approval denied}}
    expect:
      output: {denied: true}
      runs: {pay: 0}
  - name: a negative amount reaches no approver
    input: {reference: TEST-1, recipient: Example Ltd, amount: -5, currency: EUR}
    expect:
      error: {type: validation}
      runs: {approve: 0, pay: 0}
