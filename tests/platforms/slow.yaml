# A command that a planned stop must neither end nor repeat. Its job would otherwise stop for a choice.
document: {dsl: 1.0.0, namespace: test, name: slow, version: 1.0.0}
do:
  - work:
      run:
        shell: {command: 'echo begun >>log; sleep 8.5; echo ended >>log'}
  - report:
      run:
        shell: {command: xargs <log}
