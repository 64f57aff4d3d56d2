# Sends the figures of the last day to the receivers of notifications. The output of the job is the whole report.
#   fleetctl workflow deploy config/playbooks/daily-report.yaml
document:
  dsl: 1.0.3
  namespace: fleet
  name: daily-report
  version: 1.0.0
  title: Send a daily report
  metadata:
    fleet:
      schedule: { zone: UTC }
schedule:
  cron: 0 7 * * *
do:
  - read:
      call: fleet/report
      with: { kind: daily }
      export: { as: '${ . }' }
  - send:
      call: fleet/notify
      with:
        text: >-
          Site ${ .site } is ${ .status }. In the last day, ${ .total.completed } jobs completed and ${ .total.failed } failed.
      output: { as: '${ $context }' }
