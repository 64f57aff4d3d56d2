# A fleet of three nodes on one machine. Build the image with `deploy/package image`, load it, and run:
#   docker compose -f deploy/container/compose.yaml up --detach
#   docker compose -f deploy/container/compose.yaml run --rm fleetctl node list
name: fleet

x-image: &image ${FLEET_IMAGE:-fleet:0.6.0}

x-environment: &environment
  FLEET_FOUNDER: node-1
  FLEET_SEEDS: node-1:7000,node-2:7000,node-3:7000
  FLEET_TOKEN_FILE: /run/fleet/token

x-node: &node
  image: *image
  # Ends the processes that jobs leave behind.
  init: true
  restart: unless-stopped
  # A minute more than stop.grace-ms, so that running steps finish.
  stop_grace_period: 6m
  healthcheck:
    test: [CMD, fleetd, ready]
    interval: 5s
    start_period: 30s

x-client: &client
  image: *image
  environment:
    FLEET_CREDENTIAL: /var/lib/fleet/admin.json
    FLEET_ENDPOINT: node-1:7000,node-2:7000,node-3:7000

services:
  node-1:
    <<: *node
    environment: {<<: *environment, FLEET_NAME: node-1, FLEET_ADVERTISE: "node-1:7000"}
    volumes: ["node-1:/var/lib/fleet", "token:/run/fleet:ro"]
    ports: ["127.0.0.1:7000:7000", "127.0.0.1:8000:8000"]
  node-2:
    <<: *node
    environment: {<<: *environment, FLEET_NAME: node-2, FLEET_ADVERTISE: "node-2:7000"}
    volumes: ["node-2:/var/lib/fleet", "token:/run/fleet:ro"]
  node-3:
    <<: *node
    environment: {<<: *environment, FLEET_NAME: node-3, FLEET_ADVERTISE: "node-3:7000"}
    volumes: ["node-3:/var/lib/fleet", "token:/run/fleet:ro"]

  # Runs until it has created the token for the other two nodes.
  token:
    <<: *client
    command:
      - sh
      - -c
      - >-
        until [ -s /run/fleet/token ]; do
        fleetctl token create --uses 2 > /run/fleet/new && mv /run/fleet/new /run/fleet/token || sleep 1; done
    volumes: ["node-1:/var/lib/fleet:ro", "token:/run/fleet"]

  fleetctl:
    <<: *client
    profiles: [tools]
    entrypoint: [fleetctl]
    volumes: ["node-1:/var/lib/fleet:ro"]

volumes:
  node-1:
  node-2:
  node-3:
  token:
