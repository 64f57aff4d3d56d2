# Reads the scanned invoice in each new mail, asks for approval, and delivers it as XML by SFTP, exactly once.
# The secret `mailbox` has `server`, `user` and `password`, and the secret
# `accounting` has `server`, `user`, `privateKey` and `hostKey`.
#   fleetctl secret set mailbox --from-file mailbox.json
#   fleetctl secret set accounting --from-file accounting.json
#   fleetctl trigger create scans --mail mailbox --workflow docs/examples/robots/scanned-invoice.yaml
#   fleetctl approval list
#   fleetctl approval grant ID
document:
  dsl: 1.0.3
  namespace: examples
  name: scanned-invoice
  version: 1.0.0
  title: Deliver a scanned invoice
  metadata:
    fleet:
      files: {replicate: true}
use:
  secrets: [mailbox, accounting]
do:
  - fetch:
      call: email.read
      with:
        server: ${ $secrets.mailbox.server }
        user: ${ $secrets.mailbox.user }
        password: ${ $secrets.mailbox.password }
        folder: ${ .[0].data.folder }
        uid: ${ .[0].data.uid }
        uidValidity: ${ .[0].data.uidValidity }
        saveTo: mail
      export:
        as: |
          [.messages[0].attachments[].path]
          | if length == 1 then {scan: .[0]} else error("the mail has \(length) attachments instead of one") end
  # The approver compares the figures with this file on the page of the job.
  - attach:
      call: files.keep
      with: {path: '${ $context.scan }'}
  - read:
      call: ocr.text
      with: {path: '${ $context.scan }'}
      export:
        as: |
          def field($word; $form): (.text | capture("(?m)^" + $word + ":? +(?<value>" + $form + ") *$").value) // error("the scan has no \($word)");
          {
            number: field("Invoice"; "[0-9]+"),
            supplier: field("Supplier"; ".*\\S"),
            amount: (field("Total"; "[0-9,]+\\.[0-9]{2} EUR") | gsub("[^0-9.]"; ""))
          }
  - approve:
      call: approval
      with:
        title: 'Pay ${ $context.amount } EUR to ${ $context.supplier }?'
        within: P7D
  - compose:
      call: xml.write
      with:
        value:
          Invoice:
            '@xmlns': urn:example:invoice
            Number: ${ $context.number }
            Supplier: ${ $context.supplier }
            Total: {'@currency': EUR, '#text': '${ $context.amount }'}
  # With the receipt, a repeated upload sends nothing, even if the file was already fetched from the server.
  - deliver:
      call: sftp.upload
      with:
        server: ${ $secrets.accounting.server }
        user: ${ $secrets.accounting.user }
        privateKey: ${ $secrets.accounting.privateKey }
        hostKey: ${ $secrets.accounting.hostKey }
        content: ${ .content }
        to: 'inbox/${ $workflow.id }.xml'
        receiptFolder: receipts
output:
  as: $context
