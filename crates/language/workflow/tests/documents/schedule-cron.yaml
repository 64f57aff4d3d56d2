document: {dsl: 1.0.3, namespace: fixtures, name: schedule-cron, version: 0.1.0}
schedule: {cron: "0 0 * * *"}
do: []
