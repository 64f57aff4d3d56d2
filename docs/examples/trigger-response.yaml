# Confirms a subscription of Microsoft Graph, which sends a token and expects it back as plain text.
document:
  dsl: 1.0.3
  namespace: examples
  name: trigger-response
  version: 1.0.0
do:
  - confirm:
      if: ${ .[0].data.query.validationToken != null }
      set:
        contentType: text/plain
        body: ${ .[0].data.query.validationToken }
      then: end
  - accept:
      set:
        status: 202
