# Uses all supported features and no others.
document:
  dsl: 1.0.3
  namespace: fixtures
  name: runnable
  version: 1.2.3-rc.1+build.7
  title: All kinds of tasks
  summary: Nothing here is *meant* to run.
  tags: {team: plant-3, order: 7}
  metadata:
    owner: nobody
    fleet: {tags: [windows, gpu], site: plant-3, priority: 15, maxLost: 3, onDisconnect: finish, finishWithinSeconds: 600}
evaluate: {language: jq, mode: strict}
input:
  schema:
    format: json:2020-12
    document: {type: object, required: [colors]}
  from: .
timeout: {after: {hours: 1, minutes: 30}}
do:
  - prepare:
      if: .colors | length > 0
      input: {from: {colors: "${ .colors }"}, schema: {document: {type: object}}}
      set: {count: "${ .colors | length }", fixed: [1, true, null, text]}
      output: {as: "${ . }", schema: {format: json, document: true}}
      export: {as: {counted: "${ .count }"}, schema: {document: {}}}
      timeout: {after: PT5S}
      metadata: {note: first, fleet: {onLost: fail}}
      then: each
  - each:
      for: {each: color, in: .colors, at: position}
      while: $position < 10
      do:
        - one: {set: "${ { color: $color } }"}
        - choose:
            switch:
              - red: {when: '.color == "red"', then: exit}
              - blue: {when: '.color == "blue"', then: last}
              - otherwise: {then: continue}
        - last: {wait: {milliseconds: 5}}
  - both:
      fork:
        compete: true
        branches:
          - left: {do: [{pause: {wait: PT0.5S}}]}
          - right: {wait: "${ .delay }"}
  - careful:
      try:
        - fail:
            raise:
              error: {type: "https://fleet.example/errors/odd", status: 418, title: Odd, detail: "${ .why }", instance: /do/3}
        - failByName: {raise: {error: oops}}
      catch:
        errors: {with: {type: "https://fleet.example/errors/odd", status: 418, title: Odd, details: why, instance: /do/3}}
        as: problem
        when: $problem.status > 400
        exceptWhen: $problem.status == 500
        retry:
          when: $problem.status == 418
          exceptWhen: "false"
          delay: {seconds: 1}
          backoff: {exponential: {}}
          limit: {attempt: {count: 3, duration: PT1M}, duration: {days: 1}}
          jitter: {from: {milliseconds: 10}, to: {milliseconds: 100}}
        do:
          - recover: {set: {recovered: true}}
  - again:
      try: [{nothing: {do: []}}]
      catch: {retry: patient}
      timeout: brief
  - shell:
      run:
        shell: {command: echo "$1", stdin: "${ .text }", arguments: [a, "${ .b }"], environment: {KEY: value, COUNT: 3}}
        await: false
        return: all
  - python:
      run:
        script: {language: python, code: print(1), arguments: [x], environment: {A: b}, stdin: text}
        return: none
  - js:
      run: {script: {language: js, source: {name: code, endpoint: "https://fleet.example/code.js"}}}
  - get:
      call: http
      with:
        method: ${ .method }
        endpoint: {uri: "https://fleet.example/{id}", authentication: {use: door}}
        headers: {X-Name: "Hello ${ .name }, ${ $input.city }"}
        query: ${ .query }
        body: {a: ["${ $context.a }", "${ $workflow.input.b }", "${ $task.name }", "${ $runtime.name }"]}
        output: response
  - script:
      run: {script: {language: js, code: "console.log(`${name} ${ .name | raw }`)"}}
  - publish:
      call: asyncapi
      with:
        document: {endpoint: "https://fleet.example/channels.json"}
        channel: ${ .channel }
        server: {name: plant, variables: {line: "${ .line }"}}
        message: {payload: {a: "${ .a }"}, headers: {b: 2}}
        authentication: {use: door}
  - subscribe:
      call: asyncapi
      with:
        document: {endpoint: "https://fleet.example/channels.json"}
        operation: readings
        protocol: mqtt
        subscription:
          filter: ${ .payload.a > 1 }
          consume: {for: PT10S, while: "${ length < 3 }"}
          foreach:
            item: message
            at: number
            do: [{keep: {set: {kept: "${ $message }", at: "${ $number }"}}}]
            output: {as: .}
            export: {as: .}
  - container:
      run:
        container:
          image: "alpine:${ .tag }"
          name: tool
          command: echo "$1" ${HOME}
          ports: {"8080": 80}
          volumes: {/srv: /data}
          environment: {A: b}
          stdin: text
          arguments: [x]
          lifetime: {cleanup: always}
          pullPolicy: never
  - nested:
      run: {await: false, workflow: {namespace: fixtures, name: other, version: latest, input: {a: "${ .a }"}}}
  - catalogued:
      call: log:1.0.0@ours
      with: {message: "${ .text }"}
  - deployed: {call: "count:latest@default"}
  - elsewhere: {call: "https://fleet.example/function.yaml"}
  - finish:
      wait: P1Y2M3DT4H5M6.7S
      then: end
output:
  as: '{ done: . }'
use:
  errors:
    oops: {type: "${ .type }", status: 500, title: "${ .title }"}
  retries:
    patient: {delay: PT1S, backoff: {linear: {}}}
    steady: {backoff: {constant: {}}}
  timeouts:
    brief: {after: PT1S}
  catalogs:
    ours: {endpoint: {uri: "https://fleet.example/catalog", authentication: {use: door}}}
  authentications:
    door: {basic: {username: "${ .user }", password: "${ .password }"}}
