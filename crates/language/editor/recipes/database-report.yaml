title: Mail a database report
summary: Runs a query in PostgreSQL, MySQL or SQLite, and mails the rows as an Excel file.
start: {icon: clock, text: Every Monday}
tasks: [sql.query, sheet.write, email.send]
notes:
  - The reports stay in their folder until you delete them.
questions:
  - {key: database, label: Database, connection: sql, default: database}
  - {key: query, label: Query, kind: lines, example: 'SELECT customer, total FROM orders'}
  - {key: folder, label: Folder for the reports, help: A folder on the robot., example: /srv/reports}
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
  title: Weekly report
  metadata:
    fleet:
      schedule:
        zone: <<zone>>
schedule:
  cron: <<time>> * * MON
do:
  - query:
      call: sql.query
      with:
        connection: <<database>>
        sql: <<query>>
  - writeFile:
      call: sheet.write
      with:
        path: <<folder>>/${ $workflow.id }/report.xlsx
        columns: ${ .columns }
        rows: ${ .rows }
  - sendReport:
      call: email.send
      with:
        connection: <<mail>>
        from: <<from>>
        to: <<to>>
        subject: 'Weekly report (rows: ${ .count })'
        text: The report is attached.
        attachments: ${ .path }
---
tests:
  - name: the rows are mailed as a file
    replies:
      query:
        output: {columns: [customer, total], rows: [{customer: Ada, total: 42}], count: 1}
      writeFile: {output: {path: /srv/reports/1/report.xlsx, count: 1}}
      sendReport: {output: {messageId: 1@example.com, recipients: [ada@example.com]}}
    expect:
      runs: {writeFile: 1, sendReport: 1}
  - name: no mail is sent when the database fails
    replies:
      query: {error: {status: 503}}
    expect:
      error: {task: query}
      runs: {sendReport: 0}
