Feature: Calls over HTTP
  How a request is made of the data, and what the workflow gets of the answer.

  Scenario: Properties of the input stand in the address, encoded
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: 'http://service.test/echo/{id}/{name}' }
          output: { as: '{ path }' }
      """
    And given the workflow input is: { id: 7, name: a b/c }
    When the workflow is executed
    Then the workflow should complete with output: { path: /echo/7/a%20b%2Fc }

  Scenario: A property that is empty stands for nothing
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: { uri: 'http://service.test/echo/x{none}y' } }
          output: { as: .path }
      """
    And given the workflow input is: { none: '' }
    When the workflow is executed
    Then the workflow should complete with output: /echo/xy

  Scenario: A dot in an address belongs to the name of the property
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: 'http://service.test/echo/{pet.id}' }
          output: { as: .path }
      """
    And given the workflow input is: { pet.id: 7, pet: { id: 8 } }
    When the workflow is executed
    Then the workflow should complete with output: /echo/7

  Scenario: An object cannot stand in an address
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: get, endpoint: 'http://service.test/echo/{pet}' } }
      """
    And given the workflow input is: { pet: { id: 8 } }
    When the workflow is executed
    Then the workflow should fault with status 400, type 'expression', at '/do/0/ask'
    And the outside should be asked never for '/echo/'

  Scenario: An address can be an expression
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: '${ .base + "/echo/" + (.parts | map(@uri) | join("/")) }' }
          output: { as: .path }
      """
    And given the workflow input is: { base: 'http://service.test', parts: [ a, b ] }
    When the workflow is executed
    Then the workflow should complete with output: /echo/a/b

  Scenario: A query is added to the one in the address
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: 'http://service.test/echo?a=1', query: { b: '${ .b }', c: '3' } }
          output: { as: .query }
      """
    And given the workflow input is: { b: 2 }
    When the workflow is executed
    Then the workflow should complete with output: a=1&b=2&c=3

  Scenario: A query can be one expression
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: 'http://service.test/echo', query: '${ .filter }' }
          output: { as: .query }
      """
    And given the workflow input is: { filter: { color: red, size: 5 } }
    When the workflow is executed
    Then the workflow should complete with output: color=red&size=5

  Scenario: Headers are sent as they are given
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: 'http://service.test/echo', headers: { X-Trace: '${ .id }', X-Fixed: yes } }
          output: { as: .headers }
      """
    And given the workflow input is: { id: 7 }
    When the workflow is executed
    Then the workflow should complete with output: { x-trace: '7', x-fixed: yes }

  Scenario: A body that is data is sent as JSON
    Given a workflow with the tasks:
      """yaml
      - tell:
          call: http
          with: { method: post, endpoint: 'http://service.test/echo', body: { n: '${ .n }', list: [ 1, '${ .n }' ] } }
          output: { as: '{ method, type, body }' }
      """
    And given the workflow input is: { n: 5 }
    When the workflow is executed
    Then the workflow should complete with output: { method: POST, type: application/json, body: { n: 5, list: [ 1, 5 ] } }

  Scenario: A body that is text is sent as it is
    Given a workflow with the tasks:
      """yaml
      - tell:
          call: http
          with: { method: put, endpoint: 'http://service.test/echo', body: 'n is ${ .n }', headers: { content-type: text/csv } }
          output: { as: '{ method, type, body }' }
      """
    And given the workflow input is: { n: 5 }
    When the workflow is executed
    Then the workflow should complete with output: { method: PUT, type: text/csv, body: n is 5 }

  Scenario: An answer that is no JSON is text
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: get, endpoint: 'http://service.test/text' } }
      """
    When the workflow is executed
    Then the workflow should complete with output: plain text

  Scenario: An answer without a body is null
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: get, endpoint: 'http://service.test/empty' } }
      - look: { set: { got: '${ . }' } }
      """
    When the workflow is executed
    Then the workflow should complete with output: { got: null }

  Scenario: An answer can be given as its bytes
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: get, endpoint: 'http://service.test/text', output: raw } }
      """
    When the workflow is executed
    Then the workflow should complete with output: cGxhaW4gdGV4dA==

  Scenario: An answer can be given whole
    Given a workflow with the tasks:
      """yaml
      - ask:
          call: http
          with: { method: get, endpoint: 'http://service.test/status/201', output: response }
          output: { as: '{ asked: .request.method, code: .statusCode, content, type: .headers["content-type"] }' }
      """
    When the workflow is executed
    Then the workflow should complete with output: { asked: GET, code: 201, content: as you asked, type: text/plain }

  Scenario: A redirection is an error where it is not wanted
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: get, endpoint: 'http://service.test/moved' } }
      """
    When the workflow is executed
    Then the workflow should fault with status 302, type 'communication', at '/do/0/ask'

  Scenario: A redirection is followed where it is wanted
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: get, endpoint: 'http://service.test/moved', redirect: true } }
      """
    When the workflow is executed
    Then the workflow should complete with output: plain text

  Scenario: The status of an answer that is an error is that of the error
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: delete, endpoint: 'http://service.test/status/410' } }
      """
    When the workflow is executed
    Then the workflow should fault with status 410, type 'communication', at '/do/0/ask'

  Scenario: Calls are made one after the other, each once
    Given a workflow with the tasks:
      """yaml
      - one: { call: http, with: { method: get, endpoint: 'http://service.test/echo/one' } }
      - two: { call: http, with: { method: get, endpoint: 'http://service.test/echo/two' } }
      """
    When the workflow is executed
    Then the outside should be asked for '/echo/one' before '/echo/two'
    And the outside should be asked once for '/echo/one'
    And the outside should be asked once for '/echo/two'

  Scenario: Only HTTP can be called over HTTP
    Given a workflow with the tasks:
      """yaml
      - ask: { call: http, with: { method: get, endpoint: '${ .place }' } }
      """
    And given the workflow input is: { place: 'file:///etc/hostname' }
    When the workflow is executed
    Then the workflow should fault with status 400, type 'expression', at '/do/0/ask'
