Feature: Expressions
  Which texts are expressions, what they give, and what they cannot do.

  Scenario: A text that is one expression gives its value, of whatever kind
    Given a workflow with the tasks:
      """yaml
      - look: { set: { number: '${ .n }', list: '${ [ .n, null ] }', flag: ' ${ .n > 1 } ' } }
      """
    And given the workflow input is: { n: 5 }
    When the workflow is executed
    Then the workflow should complete with output: { number: 5, list: [ 5, null ], flag: true }

  Scenario: Among other text an expression gives text
    Given a workflow with the tasks:
      """yaml
      - look: { set: { line: '${ .a }-${ .b }, ${ .c }!' } }
      """
    And given the workflow input is: { a: x, b: 5, c: [ 1, null ] }
    When the workflow is executed
    Then the workflow should complete with output: { line: 'x-5, [1,null]!' }

  Scenario: Expressions stand anywhere in a value, but not in names
    Given a workflow with the tasks:
      """yaml
      - look: { set: { '${ .n }': [ { deep: '${ .n }' } ] } }
      """
    And given the workflow input is: { n: 5 }
    When the workflow is executed
    Then the workflow should complete with output: { '${ .n }': [ { deep: 5 } ] }

  Scenario: A text without the sign of an expression is a text
    Given a workflow with the tasks:
      """yaml
      - look: { set: { plain: n, dollar: $n, braces: '{ .n }' } }
      """
    And given the workflow input is: { n: 5 }
    When the workflow is executed
    Then the workflow should complete with output: { plain: n, dollar: $n, braces: '{ .n }' }

  Scenario: Data that looks like an expression is data
    Given a workflow with the tasks:
      """yaml
      - copy: { set: { text: '${ .text }' } }
      - again: { set: { text: 'it is ${ .text }' } }
      """
    And given the workflow input is: { text: '${ 1 + 1 }' }
    When the workflow is executed
    Then the workflow should complete with output: { text: 'it is ${ 1 + 1 }' }

  @silent
  Scenario: An expression that gives nothing gives null, and `first` takes one of several
    Given a workflow with the tasks:
      """yaml
      - look: { set: { none: '${ empty }', several: '${ first(.list[]) }' } }
      """
    And given the workflow input is: { list: [ 3, 4 ] }
    When the workflow is executed
    Then the workflow should complete with output: { none: null, several: 3 }

  Scenario: What is not there is null
    Given a workflow with the tasks:
      """yaml
      - look: { set: { deep: '${ .a.b.c }', place: '${ .list[9] }', other: '${ .a.b // "other" }' } }
      """
    And given the workflow input is: { list: [ 1 ] }
    When the workflow is executed
    Then the workflow should complete with output: { deep: null, place: null, other: other }

  Scenario: Braces and quotes inside an expression are its own
    Given a workflow with the tasks:
      """yaml
      - look: { set: { text: 'a ${ {x: "}"} | .x + "\"" } b' } }
      """
    When the workflow is executed
    Then the workflow should complete with output: { text: 'a }" b' }

  Scenario: An expression can have several lines
    Given a workflow with the tasks:
      """yaml
      - look:
          set:
            total: |
              ${
                .lines              # each line of the order
                | map(.price * .count)
                | add
              }
      """
    And given the workflow input is: { lines: [ { price: 2, count: 3 }, { price: 5, count: 1 } ] }
    When the workflow is executed
    Then the workflow should complete with output: { total: 11 }

  Scenario: Whole numbers keep all their digits
    Given a workflow with the tasks:
      """yaml
      - look: { set: { same: '${ .n }', next: '${ .n + 1 }' } }
      """
    And given the workflow input is: { n: 9007199254740993 }
    When the workflow is executed
    Then the workflow should complete with output: { same: 9007199254740993, next: 9007199254740994 }

  Scenario: Members keep the order in which they were given
    Given a workflow with the tasks:
      """yaml
      - look: { set: { text: '${ . | tostring }' } }
      """
    And given the workflow input is: { b: 1, a: { d: 2, c: 3 } }
    When the workflow is executed
    Then the workflow should complete with output: { text: '{"b":1,"a":{"d":2,"c":3}}' }

  @silent
  Scenario: The time stands still while a task is made ready
    Given a workflow with the tasks:
      """yaml
      - pause: { wait: PT0.1S }
      - look: { set: { same: '${ (now * 1000 | round) == $task.startedAt.epoch.milliseconds }' } }
      """
    When the workflow is executed
    Then the workflow should complete with output: { same: true }

  Scenario: An expression that does not end is ended
    Given a workflow with the tasks:
      """yaml
      - spin: { set: { n: '${ [ repeat(1) ] }' } }
      """
    When the workflow is executed
    Then the workflow should fault with status 400, type 'expression', at '/do/0/spin'

  Scenario: An expression cannot read the environment
    Given a workflow with the tasks:
      """yaml
      - look: { set: { path: '${ env.PATH }' } }
      """
    When the workflow is executed
    Then the definition should be refused because of 'invalid expression'

  Scenario: An expression that is none is told before anything runs
    Given a workflow with the tasks:
      """yaml
      - look: { set: { n: '${ .n + }' } }
      """
    When the workflow is executed
    Then the definition should be refused because of 'invalid expression'

  Scenario: A variable that is not there yet is told before anything runs
    Given a workflow with the tasks:
      """yaml
      - look: { if: $input.n == 1, set: { n: 1 } }
      """
    When the workflow is executed
    Then the definition should be refused because of 'invalid expression' and 'input'

  Scenario: In loose mode a string that is an expression is evaluated, and any other is itself
    Given a workflow with definition:
      """yaml
      document: { dsl: 1.0.3, namespace: test, name: loose, version: 1.0.0 }
      evaluate: { mode: loose }
      do:
        - greet:
            set:
              name: .name
              words: [Hello there, .missing.part, '${ .name }!', error, https://a.example/.name, '007', 'true']
              length: .name | length
      """
    And given the workflow input is: { name: ada }
    When the workflow is executed
    Then the workflow should complete with output:
      """yaml
      name: ada
      words: [Hello there, null, 'ada!', error, https://a.example/.name, '007', 'true']
      length: 3
      """

  Scenario: In strict mode only what stands in its braces is an expression
    Given a workflow with the tasks:
      """yaml
      - greet:
          set: { name: .name | length }
      """
    And given the workflow input is: { name: ada }
    When the workflow is executed
    Then the workflow should complete with output: { name: .name | length }
