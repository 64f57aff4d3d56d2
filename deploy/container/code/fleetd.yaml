# Workflows in Python and TypeScript need this permission. Everybody who can run a workflow then has the rights of the node.
robot:
  allow:
    shell: true
