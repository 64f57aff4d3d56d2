# Workflows in Python and TypeScript need this permission. Their programs run in the sandbox.
robot:
  allow:
    shell: true
