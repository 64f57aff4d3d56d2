document: {dsl: 1.0.0, namespace: test, name: greet, version: 1.0.0}
do:
  - greet:
      set: {greeting: hello}
