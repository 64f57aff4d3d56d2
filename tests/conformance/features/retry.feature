Feature: Trying again
  When a `try` is made once more, how long it waits before, and when it gives up.

  Scenario: A try is made again until it works
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { ask: { call: http, with: { method: get, endpoint: 'http://service.test/busy/2' } } } ]
          catch: { retry: { delay: PT0.1S, limit: { attempt: { count: 5 } } } }
      """
    When the workflow is executed
    Then the workflow should complete with output: { asked: 3 }
    And ask should run 3 times

  @silent
  Scenario: The limit counts the tries after the first, and the last error passes
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { ask: { call: http, with: { method: get, endpoint: 'http://service.test/status/503' } } } ]
          catch: { retry: { delay: PT0.2S, limit: { attempt: { count: 2 } } } }
      """
    When the workflow is executed
    Then the workflow should fault with status 503, type 'communication', at '/do/0/attempt/try/0/ask'
    And the outside should be asked 3 times for '/status/503'
    And the workflow should take 0.4 seconds

  @silent
  Scenario: A linear backoff grows by the delay
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { bad: { set: { n: '${ error("x") }' } } } ]
          catch: { retry: { delay: PT0.1S, backoff: { linear: {} }, limit: { attempt: { count: 3 } } } }
      """
    When the workflow is executed
    Then the workflow should fault
    And the workflow should take 0.6 seconds

  @silent
  Scenario: An exponential backoff doubles the delay
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { bad: { set: { n: '${ error("x") }' } } } ]
          catch: { retry: { delay: PT0.1S, backoff: { exponential: {} }, limit: { attempt: { count: 4 } } } }
      """
    When the workflow is executed
    Then the workflow should fault
    And the workflow should take 1.5 seconds

  Scenario: A jitter makes the pause longer, within its bounds
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { bad: { set: { n: '${ error("x") }' } } } ]
          catch:
            retry: { delay: PT0.2S, jitter: { from: PT0.1S, to: PT0.3S }, limit: { attempt: { count: 2 } } }
      """
    When the workflow is executed
    Then the workflow should fault
    And the workflow should take between 0.6 and 1 seconds

  Scenario: Once the tries are used up the error is handled
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { bad: { set: { n: '${ error("x") }' } } } ]
          catch:
            retry: { limit: { attempt: { count: 2 } } }
            do: [ { handle: { set: { given: up } } } ]
      """
    When the workflow is executed
    Then the workflow should complete with output: { given: up }
    And bad should run 3 times
    And handle should run once

  Scenario: A try is made again only when the policy's condition holds
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { ask: { call: http, with: { method: get, endpoint: 'http://service.test/status/400' } } } ]
          catch: { retry: { when: $error.status >= 500, limit: { attempt: { count: 3 } } } }
      """
    When the workflow is executed
    Then the workflow should fault with status 400
    And the outside should be asked once for '/status/400'

  Scenario: A try is not made again when the policy's exception holds
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { ask: { call: http, with: { method: get, endpoint: 'http://service.test/status/501' } } } ]
          catch: { retry: { exceptWhen: $error.status == 501, limit: { attempt: { count: 3 } } } }
      """
    When the workflow is executed
    Then the workflow should fault with status 501
    And the outside should be asked once for '/status/501'

  Scenario: An error that the catch does not take is no reason to try again
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { ask: { call: http, with: { method: get, endpoint: 'http://service.test/status/404' } } } ]
          catch: { errors: { with: { status: 503 } }, retry: { limit: { attempt: { count: 3 } } } }
      """
    When the workflow is executed
    Then the workflow should fault with status 404
    And ask should run once

  @in-process
  Scenario: No try begins after the time for all of them
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { bad: { set: { n: '${ error("x") }' } } } ]
          catch: { retry: { delay: PT20S, limit: { duration: PT50S } } }
      """
    When the workflow is executed
    Then the workflow should fault
    And bad should run 3 times
    And the workflow should take 40 seconds

  Scenario: A single try can take too long
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { pause: { wait: PT10M } } ]
          catch:
            retry: { limit: { attempt: { count: 1, duration: PT0.2S } } }
            do: [ { handle: { set: { status: '${ $error.status }' } } } ]
      """
    When the workflow is executed
    Then the workflow should complete with output: { status: 408 }
    And the workflow should take 0.4 seconds

  Scenario: A retry policy can have a name
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { ask: { call: http, with: { method: get, endpoint: 'http://service.test/busy/1' } } } ]
          catch: { retry: patient }
      """
    And the workflow has: { use: { retries: { patient: { delay: PT0.1S, limit: { attempt: { count: 3 } } } } } }
    When the workflow is executed
    Then the workflow should complete with output: { asked: 2 }

  Scenario: Each try begins with the first task and the same input
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try:
            - count: { set: { n: '${ .n + 1 }' }, export: { as: '{ seen: (($context.seen // []) + [ .n ]) }' } }
            - ask: { call: http, with: { method: get, endpoint: 'http://service.test/busy/2' } }
          catch: { retry: { limit: { attempt: { count: 5 } } } }
          metadata: { fleet: { repeat: all } }
      - look: { set: '${ $context.seen }' }
      """
    And given the workflow input is: { n: 0 }
    When the workflow is executed
    Then the workflow should complete with output: [ 1, 1, 1 ]

  Scenario: Each run of a try has all of its tries
    Given a workflow with the tasks:
      """yaml
      - each:
          for: { in: '[ "a", "b", "c" ]' }
          do:
            - attempt:
                try:
                  - ask: { call: http, with: { method: get, endpoint: '${ "http://service.test/busy/1/" + $item }' } }
                catch: { retry: { limit: { attempt: { count: 1 } } } }
      """
    When the workflow is executed
    Then the workflow should complete with output: { asked: 2 }
    And ask should run 6 times

  Scenario: The bounds of a jitter have their order
    Given a workflow with the tasks:
      """yaml
      - attempt:
          try: [ { one: { set: { n: 1 } } } ]
          catch: { retry: { jitter: { from: PT2S, to: PT1S } } }
      """
    When the workflow is executed
    Then the definition should be refused because of 'must not be longer than `to`'
