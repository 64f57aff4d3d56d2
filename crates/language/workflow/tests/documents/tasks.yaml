# Every setting that all tasks share, and the tasks that are not calls or events.
document:
  dsl: 1.0.3
  namespace: fixtures
  name: tasks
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
  - outside:
      run:
        container:
          image: alpine
          name: "${ .name }"
          command: ls
          ports: {"80": 8080}
          volumes: {/a: /b}
          environment: {A: b}
          stdin: text
          arguments: [-l]
          lifetime: {cleanup: eventually, after: P1D}
          pullPolicy: always
  - nested:
      run: {workflow: {namespace: fixtures, name: other, version: latest, input: {a: 1}}}
  - finish:
      wait: P1Y2M3DT4H5M6.7S
      then: end
output:
  as: '{ done: . }'
  schema: {resource: {endpoint: "https://fleet.example/schema.json"}}
use:
  errors:
    oops: {type: "${ .type }", status: 500, title: "${ .title }"}
  retries:
    patient: {delay: PT1S, backoff: {linear: {}}}
    steady: {backoff: {constant: {}}}
  timeouts:
    brief: {after: PT1S}
