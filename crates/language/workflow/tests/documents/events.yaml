# Events, schedules and extensions.
document: {dsl: 1.0.3, namespace: fixtures, name: events, version: 0.1.0}
schedule: {on: {any: [{with: {type: start}}], until: {one: {with: {type: stop}}}}}
timeout: long
do:
  - tell:
      emit:
        event:
          with:
            id: "1"
            source: https://fleet.example/source
            type: example.told.v1
            time: "2026-01-31T12:00:00Z"
            subject: s
            datacontenttype: application/json
            dataschema: https://fleet.example/schema.json
            data: {a: "${ .a }"}
            extra: 5
  - tellByExpression:
      emit: {event: {with: {source: "${ .source }", type: t, time: "${ .time }", dataschema: "${ .schema }", data: "${ . }"}}}
  - all:
      listen: {to: {all: [{with: {type: a}, correlate: {key: {from: .data.key, expect: "1"}}}, {with: {source: "https://x.example"}}]}, read: envelope}
  - any:
      listen: {to: {any: [], until: "${ length == 3 }"}, read: raw}
      foreach:
        item: event
        at: i
        do: [{note: {set: {event: "${ $event }", i: "${ $i }"}}}]
        output: {as: .}
        export: {as: .}
  - one:
      listen: {to: {one: {with: {data: "${ .x > 1 }"}}}, read: data}
use:
  timeouts: {long: {after: P1W}}
  extensions:
    - logging:
        extend: all
        when: "true"
        before: [{hello: {set: {a: 1}}}]
        after: [{bye: {set: {a: 1}}}]
