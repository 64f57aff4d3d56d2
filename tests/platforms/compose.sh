#!/bin/bash
# The compose file in Docker, with an image that podman has built: a job, a killed node, and the loss of all containers.
set -euo pipefail
source .ci/steps
source tests/platforms/machine

step 'install Docker Compose'
new_machine
plugin=$platforms/compose/bin/docker-compose
[ -x "$plugin" ] || micromamba create --quiet --yes --prefix "$platforms/compose" --channel conda-forge docker-compose=5.5.1
install -D -t "$root/usr/local/lib/docker/cli-plugins" "$plugin"

step 'build the programs'
build_programs
add_image_sources

boot
for name in start_fleet kill_first_node replace_containers; do
  scene compose/scenes "$name"
done
conclude
