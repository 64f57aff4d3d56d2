title: Keep contact requests
summary: Adds each request from a public form to Google Sheets, and tells your team in Telegram.
start: {icon: form, text: When a form is sent}
tasks: [google.sheets.append, telegram.send]
notes:
  - The first sheet must be empty, or have the columns Received, Name, Email and Message.
questions:
  - {key: google, label: Google account, connection: google, default: google}
  - {key: spreadsheet, label: Spreadsheet id, help: It follows `/d/` in the address., example: 1BxiMVs0XRA5nFMdKvBd}
  - {key: telegram, label: Telegram, connection: telegram, default: telegram}
  - {key: chat, label: Chat id, help: Add your bot to that chat., example: '-1001234567890'}
---
document:
  dsl: 1.0.3
  namespace: <<namespace>>
  name: <<name>>
  version: 1.0.0
  title: Contact us
  metadata:
    fleet:
      start:
        form: {}
input:
  schema:
    document:
      type: object
      required: [name, email, message]
      properties:
        name: {type: string, maxLength: 100, title: Your name}
        email: {type: string, format: email, maxLength: 200, title: Your email address}
        message: {type: string, maxLength: 1500, title: Your message}
do:
  - addRow:
      call: google.sheets.append
      with:
        connection: <<google>>
        spreadsheet: <<spreadsheet>>
        rows:
          - Received: ${ $workflow.startedAt.iso8601 }
            Name: ${ .name }
            Email: ${ .email }
            Message: ${ .message }
  - tellTeam:
      call: telegram.send
      with:
        connection: <<telegram>>
        chat: <<chat>>
        text: |-
          ${ $workflow.input.name } (${ $workflow.input.email }) wrote:
          ${ $workflow.input.message }
---
tests:
  - name: a request is stored and announced
    input: {name: Test person, email: test@example.com, message: Please call me.}
    replies:
      addRow: {output: {sheet: Sheet1, count: 1}}
      tellTeam: {output: {id: 7, chat: -1001234567890}}
    expect:
      runs: {addRow: 1, tellTeam: 1}
  - name: a request without an address is refused
    input: {name: Test person, message: Please call me.}
    expect:
      error: {type: validation}
      runs: {addRow: 0}
