# Tests of the example http-retry.yaml. They call no server, and the pauses between retries take no time.
#   fleetctl test docs/examples/tests/http-retry.test.yaml
workflow: ../http-retry.yaml
tests:
  - name: a busy service is called again
    input: { service: 'https://shop.example', order: 7 }
    replies:
      callService:
        - error: { status: 503 }
        - error: { status: 503 }
        - output: { order: 7, state: shipped }
    expect:
      output: { order: 7, state: shipped }

  - name: an unknown order fails at once
    input: { service: 'https://shop.example', order: 8 }
    replies:
      callService: { error: { status: 404 } }
    expect:
      error: { status: 404, task: callService }
      runs: { callService: 1 }
