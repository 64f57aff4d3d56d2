title: Watch a website
summary: Requests an address, and tells a Teams channel once when it goes down, and once when it is back.
start: {icon: clock, text: Every five minutes}
tasks: [http, state.get, teams.send]
notes:
  - The website counts as down after two failed requests, each with a limit of 20 seconds.
questions:
  - {key: address, label: Address, kind: url, example: 'https://shop.example/health'}
  - {key: teams, label: Teams channel, connection: teams, default: teams}
---
document:
  dsl: 1.0.3
  namespace: <<namespace>>
  name: <<name>>
  version: 1.0.0
  title: Watch a website
schedule:
  cron: '*/5 * * * *'
do:
  - check:
      try:
        - request:
            call: http
            with:
              method: get
              endpoint: <<address>>
              redirect: true
            timeout:
              after: PT20S
        - markUp:
            set:
              state: up
              reason: It responds again.
      catch:
        retry:
          delay: PT5S
          limit:
            attempt:
              count: 1
        do:
          - markDown:
              set:
                state: down
                reason: ${ $error.detail // $error.title }
      export:
        as: ${ . }
  - recall:
      call: state.get
      with:
        key: <<name>>
        default: up
  - ifChanged:
      if: ${ .value != $context.state }
      do:
        - tellTeam:
            call: teams.send
            with:
              connection: <<teams>>
              title: <<address>> is ${ $context.state }
              text: ${ $context.reason }
        # This comes last, so the next job repeats a message that has failed.
        - remember:
            call: state.set
            with:
              key: <<name>>
              value: ${ $context.state }
output:
  as: ${ $context | {state} }
---
tests:
  - name: an outage is reported
    replies:
      request: {error: {status: 503, detail: The server is unavailable.}}
      recall: {output: {value: up, version: 0}}
      tellTeam: {output: {accepted: true}}
      remember: {output: {changed: true, version: 1}}
    expect:
      output: {state: down}
      runs: {request: 2, tellTeam: 1, remember: 1}
  - name: a known outage is not reported again
    replies:
      request: {error: {status: 503}}
      recall: {output: {value: down, version: 1}}
    expect:
      runs: {tellTeam: 0}
  - name: the end of an outage is reported
    replies:
      request: {output: {}}
      recall: {output: {value: down, version: 1}}
      tellTeam: {output: {accepted: true}}
      remember: {output: {changed: true, version: 2}}
    expect:
      output: {state: up}
      runs: {tellTeam: 1}
  - name: one failed request is no outage
    replies:
      request: [{error: {status: 503}}, {output: {}}]
      recall: {output: {value: up, version: 0}}
    expect:
      runs: {tellTeam: 0}
