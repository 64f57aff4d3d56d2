title: Mail a morning report
summary: Looks up each row of a spreadsheet in an API, and mails the results as a table.
start: {icon: clock, text: Every morning}
tasks: [sheet.read, http, email.send]
notes:
  - A row that the API does not know is marked in the table. Any other error fails the job, and no mail is sent.
  - With several robots, keep the spreadsheet in a folder that they share.
questions:
  - {key: file, label: Spreadsheet, help: An xlsx or CSV file on the robot., example: /srv/data/products.xlsx}
  - {key: column, label: Column to look up, example: SKU}
  - {key: api, label: API, connection: http, default: api}
  - key: path
    label: Path in the API
    kind: lookup
    help: Write `{value}` for the value in that column.
    example: /stock/{value}
  - {key: mail, label: Mail server, connection: email, default: mail}
  - {key: from, label: Sender, example: fleet@example.com}
  - {key: to, label: Recipients, example: 'ada@example.com, bob@example.com'}
  - {key: time, label: Time of day, kind: time, default: '07:00'}
  - {key: zone, label: Time zone, kind: zone, example: Europe/Berlin}
---
document:
  dsl: 1.0.3
  namespace: <<namespace>>
  name: <<name>>
  version: 1.0.0
  title: Morning report
  metadata:
    fleet:
      schedule:
        zone: <<zone>>
schedule:
  cron: <<time>> * * *
do:
  - readRows:
      call: sheet.read
      with:
        path: <<file>>
  - eachRow:
      for:
        in: ${ .rows }
      metadata:
        fleet:
          collect: true
      do:
        - allowUnknown:
            try:
              - lookUp:
                  input:
                    from:
                      value: ${ <<.column>> // error("row \($index + 1) of the data has no value in the column to look up") }
                  call: http
                  with:
                    connection: <<api>>
                    method: get
                    endpoint: <<path>>
            catch:
              errors:
                with:
                  status: 404
              do:
                - markUnknown:
                    set:
                      Problem: not found
  - sendReport:
      call: email.send
      with:
        connection: <<mail>>
        from: <<from>>
        to: <<to>>
        subject: 'Morning report (rows: ${ length })'
        text: ${ . | as_table }
        html: ${ . | as_html_table }
---
tests:
  - name: all rows are reported in one mail
    replies:
      readRows:
        output: {rows: [{<<column>>: A-1}, {<<column>>: B-2}], count: 2}
      lookUp: {output: {inStock: 12}}
      sendReport: {output: {messageId: 1@example.com, recipients: [ada@example.com]}}
    expect:
      runs: {lookUp: 2, markUnknown: 0, sendReport: 1}
  - name: an unknown row is marked
    replies:
      readRows:
        output: {rows: [{<<column>>: A-1}, {<<column>>: B-2}], count: 2}
      lookUp:
        - output: {inStock: 12}
        - error: {status: 404}
      sendReport: {output: {messageId: 1@example.com, recipients: [ada@example.com]}}
    expect:
      runs: {lookUp: 2, markUnknown: 1, sendReport: 1}
  - name: no partial report is sent when the API fails
    replies:
      readRows:
        output: {rows: [{<<column>>: A-1}], count: 1}
      lookUp: {error: {status: 503}}
    expect:
      error: {status: 503, task: lookUp}
      runs: {sendReport: 0}
