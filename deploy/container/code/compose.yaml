# Lets the fleet of ../compose.yaml run Python and TypeScript. Build the image with `deploy/package code-image`, load it, and run:
#   export COMPOSE_FILE=deploy/container/compose.yaml:deploy/container/code/compose.yaml
#   docker compose up --detach
#   docker compose run --rm --volume /path/to/project:/project:ro fleetctl workflow deploy /project
x-code-image: &image ${FLEET_IMAGE:-fleet:0.6.0-code}

x-code-node: &node
  image: *image
  # Paths are relative to the first file.
  volumes: ["./code/fleetd.yaml:/etc/fleet/fleetd.yaml:ro,z"]

services:
  node-1: *node
  node-2: *node
  node-3: *node
  token:
    image: *image
  fleetctl:
    image: *image
    # It installs libraries too, and its usual home is read-only.
    environment: {HOME: /tmp}
