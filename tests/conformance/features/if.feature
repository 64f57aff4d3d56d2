Feature: Conditions
  What `if` sees, and what a task leaves behind that does not run.

  Scenario: A task whose condition does not hold passes its input on
    Given a workflow with the tasks:
      """yaml
      - adult: { if: .age >= 18, set: { may: true } }
      """
    And given the workflow input is: { age: 17 }
    When the workflow is executed
    Then the workflow should complete with output: { age: 17 }
    And adult should not run

  Scenario: A task whose condition holds runs
    Given a workflow with the tasks:
      """yaml
      - adult: { if: '${ .age >= 18 }', set: { may: true } }
      """
    And given the workflow input is: { age: 18 }
    When the workflow is executed
    Then the workflow should complete with output: { may: true }

  Scenario: Where a task would go on does not count if it is skipped
    Given a workflow with the tasks:
      """yaml
      - skipped: { if: 'false', set: { x: 1 }, then: end }
      - next: { set: { reached: true } }
      """
    When the workflow is executed
    Then the workflow should complete with output: { reached: true }

  Scenario: A condition sees the input before it is shaped
    Given a workflow with the tasks:
      """yaml
      - look:
          if: .wanted
          input: { from: .value }
          set: { got: '${ . }' }
      """
    And given the workflow input is: { wanted: true, value: 5 }
    When the workflow is executed
    Then the workflow should complete with output: { got: 5 }

  Scenario: False and null do not hold
    Given a workflow with the tasks:
      """yaml
      - zero: { if: .zero == 0, set: '${ . + { a: 1 } }' }
      - text: { if: '.text != ""', set: '${ . + { b: 1 } }' }
      - nothing: { if: .nothing, set: '${ . + { c: 1 } }' }
      """
    And given the workflow input is: { zero: 0, text: '' }
    When the workflow is executed
    Then the workflow should complete with output: { zero: 0, text: '', a: 1 }

  Scenario: A condition sees the context
    Given a workflow with the tasks:
      """yaml
      - decide: { set: { x: 1 }, export: { as: '{ open: false }' } }
      - enter: { if: $context.open, set: { inside: true } }
      """
    When the workflow is executed
    Then the workflow should complete with output: { x: 1 }

  Scenario: A skipped task neither checks its input nor exports
    Given a workflow with the tasks:
      """yaml
      - skipped:
          if: 'false'
          input: { schema: { document: { type: array } } }
          set: { x: 1 }
          export: { as: '{ gone: true }' }
      - look: { set: '${ $context }' }
      """
    And given the workflow input is: { kept: true }
    When the workflow is executed
    Then the workflow should complete with output: { kept: true }

  Scenario: None of the tasks in a skipped group runs
    Given a workflow with the tasks:
      """yaml
      - group:
          if: .deep
          do:
            - inner: { set: { x: 1 } }
      """
    And given the workflow input is: { deep: false }
    When the workflow is executed
    Then the workflow should complete with output: { deep: false }
    And inner should not run

  Scenario: A skipped branch gives the input of the fork
    Given a workflow with the tasks:
      """yaml
      - split:
          fork:
            branches:
              - skipped: { if: 'false', set: { x: 1 } }
              - taken: { set: { y: 2 } }
      """
    And given the workflow input is: { n: 0 }
    When the workflow is executed
    Then the workflow should complete with output: [ { n: 0 }, { y: 2 } ]

  Scenario: A condition that fails is an error of its task
    Given a workflow with the tasks:
      """yaml
      - doubtful: { if: 'error("undecided")', set: { x: 1 } }
      """
    When the workflow is executed
    Then the workflow should fault with status 400, type 'expression', at '/do/0/doubtful'
    And the workflow error should mention 'undecided'
