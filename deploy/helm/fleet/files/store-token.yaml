# Writes a join token into a secret of Kubernetes. It is a workflow because the image has no other HTTP client.
document:
  dsl: 1.0.3
  namespace: fleet
  name: store-token
  version: 1.0.0
do:
  - store:
      call: http
      with:
        method: patch
        endpoint: ${ "https://kubernetes.default.svc" + (.path | raw) }
        headers:
          Authorization: ${ "Bearer " + .bearer }
          Content-Type: application/merge-patch+json
        body:
          stringData:
            token: ${ .token }
      timeout:
        after: {seconds: 15}
