# Tests of the example invoices.yaml. They need no fleet and no approver.
#   fleetctl test docs/examples/tests/invoices.test.yaml
workflow: ../invoices.yaml
tests:
  - name: a small invoice needs no approval
    input:
      invoices: [{ supplier: Acme, amount: 120 }]
    expect:
      output: { checked: 1 }
      runs: { approve: 0 }

  - name: large invoices and unknown suppliers need one
    input:
      invoices: [{ supplier: Acme, amount: 4500 }, { amount: 80 }]
    replies:
      approve: { output: {} }
    expect:
      runs: { approve: 2, tellAccounting: 0 }

  - name: accounting learns of a denial
    input:
      invoices: [{ supplier: Acme, amount: 4500 }]
    replies:
      approve: { error: { type: authorization, status: 403, title: Approval denied } }
    expect:
      output: { checked: 1 }
      runs: { tellAccounting: 1 }
