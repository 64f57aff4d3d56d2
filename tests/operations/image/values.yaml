createToken: true
# The image must also work with another user than its own.
user: 1000680000
env: {FLEET_TAG: chart}
config:
  robot:
    allow: {tools: [browser]}
