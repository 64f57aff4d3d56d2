# Emails the invoices that invoice.yaml has booked in the last day, as a spreadsheet. To send one now, to a server that prints it:
#   pipx run aiosmtpd -n -l 127.0.0.1:8025 &
#   fleetctl run docs/examples/robots/nightly-report.yaml
# To send it every night, change `folder` to the absolute path of that named folder, and run:
#   fleetctl workflow deploy docs/examples/robots/nightly-report.yaml
# A real server also needs `user` and `password: ${ $secrets.mail }`, with `mail` in `use.secrets`.
document:
  dsl: 1.0.3
  namespace: examples
  name: nightly-report
  version: 1.0.0
  title: Email the booked invoices
schedule:
  cron: 0 2 * * *
input:
  from: '{folder: "invoices", server: "smtp://127.0.0.1:8025", to: "finance@example.com", day: (now | strftime("%Y-%m-%d"))} + .'
do:
  - invoices:
      call: sql.query
      with:
        url: 'sqlite:${ $context.folder }/invoices.db'
        sql: select supplier, number, amount from invoices where booked >= datetime('now', '-1 day') order by booked
      export:
        as: '$context + {count, sum: ([.rows[].amount] | add // 0), report: "\($context.folder)/report-\($context.day).xlsx"}'
  - report:
      call: sheet.write
      with: {path: '${ $context.report }', columns: [supplier, number, amount], rows: '${ .rows }', clear: true}
  - keep:
      call: files.keep
      with: {path: '${ $context.report }'}
  - send:
      call: email.send
      with:
        server: ${ $context.server }
        from: Fleet <fleet@example.com>
        to: ${ $context.to }
        subject: Invoices of ${ $context.day }
        text: 'Booked invoices: ${ $context.count }. Total: ${ $context.sum } EUR.'
        attachments: ${ $context.report }
output:
  as: $context | {count, sum}
