# A Fleet workflow. Change the tasks, then:
#   fleetctl validate FILE           check it
#   fleetctl run FILE                run it here; add --input '{"customer": "Ada", "prices": [12, 30]}'
#   fleetctl submit FILE --wait      run it on a fleet
# For completion in your editor, see `fleetctl schema --help`.
document:
  dsl: 1.0.3            # the version of the language
  namespace: default    # your team or area
  name: 'NAME'
  version: 1.0.0        # raise it to deploy a change

# The tasks run in order. The output of each task replaces the data for the next one.
do:
  - addUp:
      # `${ }` is a jq expression. `.` is the data, at first the input of the job. `//` gives a default.
      set:
        customer: ${ .customer // "world" }
        total: ${ .prices // [] | add // 0 }

  - approve:
      # A task with `if` is skipped if the condition is false. This one waits for a person, and keeps the data.
      if: ${ .total > 1000 }
      call: approval
      with:
        title: Accept an order of ${ .total } EUR from ${ .customer }?

  # To call an API and retry it when it fails, remove the `# ` from the next task.
  # - send:
  #     try:
  #       - request:
  #           call: http
  #           with:
  #             method: post
  #             endpoint: https://shop.example/orders
  #             body: {customer: '${ .customer }', total: '${ .total }'}    # in brackets, `${ }` needs quotes
  #           output:
  #             as: '${ $input + {order: .id} }'    # keeps the data beside a part of the response
  #     catch:
  #       retry: {delay: 5s, limit: {attempt: {count: 3}}}

  # The output of the last task is the output of the job.
  - answer:
      set:
        message: Hello, ${ .customer }! Your total is ${ .total } EUR.
