document: {dsl: 1.0.3, namespace: fixtures, name: schedule-after, version: 0.1.0}
schedule: {after: PT1H}
do: []
