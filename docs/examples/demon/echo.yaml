# The smallest ritual: it writes one line to the log of its job.
id: echo-ritual
version: "1.0"
name: Echo
states:
  - name: greet
    type: task
    action:
      functionRef:
        refName: echo
        arguments:
          message: Hello from Fleet
    end: true
