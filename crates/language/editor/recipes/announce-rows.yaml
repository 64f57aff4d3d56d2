title: Announce new rows
summary: Checks a spreadsheet every minute, and sends one Slack message for each new row.
start: {icon: repeat, text: For each new row}
tasks: [sheet.read, slack.send]
notes:
  - Rows that exist at the first check are not announced, and neither are changes of a row.
  - The rows may have 1 MiB as JSON, so move old ones to another file.
  - With several robots, keep the spreadsheet in a folder that they share.
questions:
  - {key: file, label: Spreadsheet, help: An xlsx or CSV file on the robot., example: /srv/data/orders.xlsx}
  - {key: column, label: Column that identifies a row, help: Each row needs its own value there., example: Order number}
  - {key: slack, label: Slack, connection: slack, default: slack}
  - {key: channel, label: Channel, help: Invite your Slack app to it., example: '#orders'}
---
document:
  dsl: 1.0.3
  namespace: <<namespace>>
  name: <<name>>
  version: 1.0.0
  title: Announce a new row
  metadata:
    fleet:
      start:
        poll:
          source:
            call: sheet.read
            with:
              path: <<file>>
          list: .rows
          key: <<.column>>
          every: 1m
do:
  - announce:
      call: slack.send
      with:
        connection: <<slack>>
        channel: <<channel>>
        text: |-
          A row was added.
          ${ . | as_lines }
---
tests:
  - name: a row gets one message
    input: {<<column>>: '1042'}
    replies:
      announce: {output: {id: '1743400000.000100', channel: C0123456789}}
    expect:
      runs: {announce: 1}
