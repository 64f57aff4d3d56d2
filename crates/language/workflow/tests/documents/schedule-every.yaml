document: {dsl: 1.0.3, namespace: fixtures, name: schedule-every, version: 0.1.0}
schedule: {every: {minutes: 5}}
do: []
