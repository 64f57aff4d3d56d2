# Combines a switch, a loop, a fork and error handling. Large invoices need an approval.
#   fleetctl explain docs/examples/invoices.yaml --svg > invoices.svg
#   fleetctl submit docs/examples/invoices.yaml --input '{"invoices": [{"supplier": "Acme", "amount": 120}]}' --wait
document:
  dsl: '1.0.3'
  namespace: examples
  name: invoices
  version: '1.0.0'
  title: Check and book invoices
do:
  - anyInvoices:
      switch:
        - none:
            when: .invoices | length == 0
            then: report
        - some:
            then: bookAll
  - bookAll:
      for: { each: invoice, in: .invoices }
      do:
        - check:
            fork:
              branches:
                - checkSupplier:
                    set: { known: '${ $invoice.supplier != null }' }
                - checkAmount:
                    set: { large: '${ $invoice.amount > 1000 }' }
            output:
              as: add
        - book:
            try:
              - approve:
                  if: .large or (.known | not)
                  call: approval
                  with:
                    title: 'Pay ${ $invoice.amount } to ${ $invoice.supplier // "an unknown supplier" }?'
            catch:
              errors:
                with: { status: 403 }
              do:
                - tellAccounting:
                    emit:
                      event:
                        with: { source: 'https://fleet.example/invoices', type: invoice.denied, data: '${ $invoice }' }
  - report:
      set: { checked: '${ $workflow.input.invoices | length }' }
