# Enters each row of a spreadsheet into a web form. In the root of the repository, after `cargo build`:
#   python3 -m http.server 8080 --bind 127.0.0.1 --directory docs/examples/robots &
#   target/debug/fleetctl run docs/examples/robots/fill-form.yaml
# Add --input '{"headless": false}' to watch the browser.
document:
  dsl: 1.0.3
  namespace: examples
  name: fill-form
  version: 1.0.0
  title: Enter contacts from a spreadsheet
input:
  from: '{url: "http://127.0.0.1:8080/form.html", sheet: "docs/examples/robots/contacts.xlsx", headless: true} + .'
do:
  - contacts:
      call: sheet.read
      with: {path: '${ $context.sheet }'}
      export: {as: '$context + {count: (.rows | length)}'}
  - rows:
      for: {each: row, in: .rows}
      do:
        # If the robot dies, another one starts a new browser and repeats only this row. After the click, the job asks instead.
        - enter:
            try:
              - open:
                  call: browser.open
                  with: {url: '${ $context.url }', headless: '${ $context.headless }'}
              - name:
                  call: browser.type
                  with: {label: Name, value: '${ $row.Name }'}
              - email:
                  call: browser.type
                  with: {label: Email, value: '${ $row.Email }'}
              - country:
                  call: browser.select
                  with: {label: Country, value: '${ $row.Country }'}
              - save:
                  call: browser.click
                  with: {role: button, name: Save}
              - saved:
                  call: browser.wait
                  with: {text: 'Saved ${ $row.Name }'}
              - proof:
                  call: browser.screenshot
                  with: {fileName: '${ $row.Name }.png'}
            catch:
              errors: {with: {type: 'https://serverlessworkflow.io/spec/1.0.0/errors/lost'}}
              retry: {limit: {attempt: {count: 3}}}
        - note:
            call: log
            with: {message: 'Entered ${ $row.Name }'}
  - result:
      set: {entered: '${ $context.count }'}
