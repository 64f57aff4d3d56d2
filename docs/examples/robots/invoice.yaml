# Books each new PDF invoice in a folder. An amount above 1,000 needs an approval. After `cargo build` and `fleetd dev` in the same folder:
#   mkdir invoices
#   fleetctl trigger create invoices --files "$PWD/invoices" --pattern '*.pdf' --shared --workflow docs/examples/robots/invoice.yaml
#   cp docs/examples/robots/invoice-2031.pdf invoices
#   fleetctl approval list
#   fleetctl approval grant ID
document:
  dsl: 1.0.3
  namespace: examples
  name: invoice
  version: 1.0.0
  title: Book an invoice
  metadata:
    fleet:
      files: {replicate: true}
input:
  from: '.[0].data | {path, name, folder: (.name as $name | .path | rtrimstr("/" + $name))}'
do:
  # The approver finds the file on the page of the job.
  - attach:
      call: files.keep
      with: {path: '${ $context.path }'}
  - read:
      call: pdf.text
      with: {path: '${ $context.path }'}
      export:
        as: |
          def field($word): (.text | capture($word + ":?\\s+(?<value>[^\\n]*\\S)").value) // error("the invoice has no \($word)");
          $context + {
            number: field("Invoice"),
            supplier: field("Supplier"),
            amount: (field("Total") | gsub("[^0-9.]"; "") | tonumber)
          }
  - approve:
      if: $context.amount > 1000
      call: approval
      with:
        title: 'Pay ${ $context.amount } EUR to ${ $context.supplier }?'
        within: P7D
  - table:
      call: sql.execute
      with:
        url: 'sqlite:${ $context.folder }/invoices.db'
        sql: create table if not exists invoices (supplier text, number text, amount real, booked text, primary key (supplier, number))
  # The key makes it harmless if this task runs twice.
  - book:
      call: sql.execute
      with:
        url: 'sqlite:${ $context.folder }/invoices.db'
        sql: insert or ignore into invoices values (?, ?, ?, datetime('now'))
        parameters: ['${ $context.supplier }', '${ $context.number }', '${ $context.amount }']
  - archive:
      call: files.move
      with: {from: '${ $context.path }', to: '${ $context.folder }/booked/${ $context.name }', overwrite: true}
output:
  as: $context | {supplier, number, amount}
