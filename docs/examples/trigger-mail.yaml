# Runs for each new mail, and saves its attachments in /srv/mail, which must be in `robot.folders`.
#   fleetctl secret set mailbox --from-file mailbox.json
#   fleetctl trigger create invoices --mail mailbox --workflow docs/examples/trigger-mail.yaml
document:
  dsl: 1.0.3
  namespace: examples
  name: trigger-mail
  version: 1.0.0
  title: Save the attachments of a mail
use:
  secrets: [mailbox]
do:
  - fetch:
      call: email.read
      with:
        server: ${ $secrets.mailbox.server }
        user: ${ $secrets.mailbox.user }
        # Pass each member that your secret has in this way: `oauth` in place of `password`, and `tls`, `caFile` or `timeoutSeconds`.
        password: ${ $secrets.mailbox.password }
        folder: ${ .[0].data.folder }
        uid: ${ .[0].data.uid }
        uidValidity: ${ .[0].data.uidValidity }
        saveTo: /srv/mail
  - register:
      set:
        subject: ${ .messages[0].subject }
        files: ${ [.messages[0].attachments[].path] }
