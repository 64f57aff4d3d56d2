# Cleans up after a process and a child job. The cleanup fails unless the process has received its signal.
document:
  dsl: 1.0.3
  namespace: test
  name: parent
  version: 1.0.0
  metadata:
    fleet: {cleanup: 10m, grace: 5m}
do:
  - guarded:
      try:
        - both:
            fork:
              branches:
                - child:
                    run:
                      workflow: {namespace: test, name: machine, version: 1.0.0}
                - process:
                    run:
                      shell:
                        command: cd "$HOLDS"; trap 'touch signalled; exit' TERM; touch ready; while true; do sleep 1; done
                        environment:
                          HOLDS: ${ .outside.holds }
      catch:
        errors:
          with: {type: 'https://serverlessworkflow.io/spec/1.0.0/errors/cancelled'}
        do:
          - check:
              run:
                shell:
                  command: test -e "$HOLDS/signalled" && test ! -e "$HOLDS/parent-destroy"
                  environment:
                    HOLDS: ${ .outside.holds }
