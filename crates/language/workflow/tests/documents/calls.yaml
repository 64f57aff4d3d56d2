# Every kind of call.
document: {dsl: 1.0.3, namespace: fixtures, name: calls, version: 0.1.0}
do:
  - plain:
      call: http
      with: {method: get, endpoint: "https://fleet.example/pets/{petId}"}
  - full:
      call: http
      with:
        method: post
        endpoint:
          uri: ${ .url }
          authentication: {basic: {username: "${ .user }", password: p}}
        headers: {Accept: application/json, X-Id: "${ .id }"}
        body: {a: [1, "${ .b }"]}
        query: {q: text}
        output: response
        redirect: true
  - evaluated:
      call: http
      with:
        method: put
        endpoint: ${ .url }
        headers: ${ .headers }
        query: ${ .query }
        body: text
        output: raw
  - bearer:
      call: http
      with: {method: get, endpoint: {uri: "https://fleet.example", authentication: {bearer: {token: "${ .t }"}}}, output: content}
  - digest:
      call: http
      with: {method: get, endpoint: {uri: "https://fleet.example", authentication: {digest: {username: u, password: p}}}}
  - named:
      call: http
      with: {method: get, endpoint: {uri: "https://fleet.example", authentication: {use: shared}}}
  - secret:
      call: http
      with: {method: get, endpoint: {uri: "https://fleet.example", authentication: {basic: {use: key}}}}
  - oauth:
      call: http
      with:
        method: get
        endpoint:
          uri: https://fleet.example
          authentication:
            oauth2:
              authority: https://auth.fleet.example/{realm}
              grant: client_credentials
              client: {id: i, secret: s, assertion: a, authentication: client_secret_basic}
              request: {encoding: application/json}
              issuers: [a]
              scopes: [b]
              audiences: [c]
              username: u
              password: p
              subject: {token: t, type: x}
              actor: {token: t, type: x}
              endpoints: {token: /token, revocation: /revoke, introspection: /introspect}
  - oidc:
      call: http
      with:
        method: get
        endpoint: {uri: "https://fleet.example", authentication: {oidc: {authority: "https://auth.fleet.example", grant: password}}}
  - openapi:
      call: openapi
      with:
        document: {name: doc, endpoint: "https://fleet.example/openapi.json"}
        operationId: getPet
        parameters: {petId: 1}
        authentication: {bearer: {use: key}}
        output: response
        redirect: false
  - grpc:
      call: grpc
      with:
        proto: {endpoint: "file:///service.proto"}
        service: {name: Greeter, host: grpc.fleet.example, port: 5011, authentication: {use: shared}}
        method: SayHello
        arguments: {name: "${ .name }"}
  - publish:
      call: asyncapi
      with:
        document: {endpoint: "https://fleet.example/asyncapi.json"}
        channel: greetings
        server: {name: staging, variables: {a: b}}
        protocol: nats
        message: {payload: {a: 1}, headers: {b: 2}}
        authentication: {bearer: {token: t}}
  - subscribe:
      call: asyncapi
      with:
        document: {endpoint: "https://fleet.example/asyncapi.json"}
        operation: receive
        subscription:
          filter: ${ .a > 1 }
          consume: {for: PT10S, amount: 3}
          foreach:
            item: message
            at: number
            do: [{keep: {set: {kept: "${ $message }"}}}]
            output: {as: .}
            export: {as: .}
  - subscribeWhile:
      call: asyncapi
      with:
        document: {endpoint: "https://fleet.example/asyncapi.json"}
        operation: receive
        subscription: {consume: {while: "${ true }"}}
  - subscribeUntil:
      call: asyncapi
      with:
        document: {endpoint: "https://fleet.example/asyncapi.json"}
        channel: receive
        subscription: {consume: {until: "${ false }"}}
  - agent:
      call: a2a
      with: {method: message/send, agentCard: {endpoint: "https://fleet.example/card"}, server: "https://fleet.example", parameters: {a: 1}}
  - agentByExpression:
      call: a2a
      with: {method: tasks/get, server: {uri: "https://fleet.example"}, parameters: "${ .parameters }"}
  - tools:
      call: mcp
      with:
        protocolVersion: "2025-06-18"
        method: tools/call
        parameters: {name: x}
        timeout: PT10S
        transport: {http: {endpoint: "https://fleet.example/mcp", headers: {a: b}}, options: {c: d}}
        client: {name: fleet, version: 1.0.0, description: text}
  - toolsOverPipes:
      call: mcp
      with:
        method: tools/list
        parameters: ${ .parameters }
        transport: {stdio: {command: node, arguments: [a], environment: {B: c}}}
  - ownFunction: {call: greet, with: {name: "${ .name }"}}
  - catalogFunction: {call: "log:1.0.0@shelf"}
  - remoteFunction: {call: "https://fleet.example/function.yaml", with: {a: 1}}
use:
  authentications:
    shared: {digest: {username: u, password: p}}
  catalogs:
    shelf: {endpoint: {uri: "https://fleet.example/catalog"}}
  functions:
    greet: {set: {greeting: hello}}
  secrets: [key]
