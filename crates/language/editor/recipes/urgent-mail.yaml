title: Spot urgent mail
summary: Lets a language model judge each new message in Gmail, and reports the urgent ones in Slack.
start: {icon: mail, text: For each new mail}
tasks: [google.gmail.read, llm.classify, slack.send]
notes:
  - The model receives the whole text of each new message, and can misjudge it. The mail stays unread.
  - Every five minutes, Fleet lists the inbox of the last three days. More than 500 messages are an error.
  - A message that leaves the inbox before a check is not judged.
questions:
  - {key: google, label: Google account, connection: google, default: google}
  - {key: model, label: Language model, connection: llm, default: model}
  - {key: urgent, label: Signs of an urgent mail, kind: lines, default: 'A customer cannot work, wants to cancel, or needs a reply today.'}
  - {key: slack, label: Slack, connection: slack, default: slack}
  - {key: channel, label: Channel, help: Invite your Slack app to it., example: '#support'}
---
document:
  dsl: 1.0.3
  namespace: <<namespace>>
  name: <<name>>
  version: 1.0.0
  title: Spot urgent mail
  metadata:
    fleet:
      start:
        poll:
          source:
            call: google.gmail.search
            with:
              connection: <<google>>
              query: newer_than:3d
          list: .messages
          key: .id
          every: 5m
do:
  - readMail:
      call: google.gmail.read
      with:
        connection: <<google>>
        id: ${ .id }
  - judge:
      call: llm.classify
      with:
        connection: <<model>>
        system: Classify this mail. These are the signs of an urgent one: <<urgent>>
        prompt: |-
          Subject: ${ .subject }

          ${ .text }
        labels: [urgent, normal]
  - report:
      if: ${ .label == "urgent" }
      call: slack.send
      with:
        connection: <<slack>>
        channel: <<channel>>
        text: 'Urgent mail from ${ $workflow.input.from }: ${ $workflow.input.subject }'
---
tests:
  - name: an urgent mail is reported
    input: {id: 18c1, from: ada@example.com, subject: Nothing works}
    replies:
      readMail: {output: {subject: Nothing works, text: We cannot sign in.}}
      judge: {output: {label: urgent}}
      report: {output: {id: '1743400000.000100', channel: C0123456789}}
    expect:
      runs: {report: 1}
  - name: other mail disturbs nobody
    input: {id: 18c2, from: bob@example.com, subject: Thank you}
    replies:
      readMail: {output: {subject: Thank you, text: It has arrived.}}
      judge: {output: {label: normal}}
    expect:
      runs: {report: 0}
