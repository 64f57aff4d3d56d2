# Backs up the site each night to the place in the setting `backup.to`, and reports a failure. Use it instead of the setting
# `backup.schedule` to add steps of your own. Only admins may deploy it.
#   fleetctl workflow deploy config/playbooks/backup.yaml
document:
  dsl: 1.0.3
  namespace: fleet
  name: backup
  version: 1.1.0
  title: Back up the site each night
  metadata:
    fleet:
      schedule: { zone: UTC, overlap: skip }
      # Its handlers also apply to a call that has got no answer.
      catchLost: true
schedule:
  cron: 0 2 * * *
do:
  - backup:
      try:
        - attempts:
            try:
              - create:
                  call: fleet/backup
                  timeout: { after: PT6H }
            # Only errors that may pass, such as a change of the leader.
            catch:
              errors:
                with: { type: https://serverlessworkflow.io/spec/1.0.0/errors/communication }
              retry:
                delay: PT5M
                limit: { attempt: { count: 3 } }
      catch:
        do:
          - warn:
              call: fleet/notify
              with: { severity: critical, text: 'The nightly backup failed. ${ $error.detail }' }
          - fail:
              raise:
                error:
                  type: https://serverlessworkflow.io/spec/1.0.0/errors/runtime
                  status: 500
                  title: backup failed
                  detail: ${ $error.detail }
