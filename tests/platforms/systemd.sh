#!/bin/bash
# The `.deb` with Docker and podman: installation, shutdown, PostgreSQL, removal, and the upgrade from the latest release.
set -euo pipefail
source .ci/steps
source tests/platforms/machine

step 'build the packages'
new_machine
build_programs
add_package . target/debug current
latest=$(dirname tests/releases/*/facts.json | xargs -n 1 basename | xargs git rev-list --max-count=1)
mkdir "$changes/source"
git archive "$latest" | tar -x -C "$changes/source"
earlier=${FLEET_EARLIER_FLEETD:-$(tests/releases/build.sh "$latest" --bins)}
add_package "$changes/source" "${earlier%/*}" earlier

reboot_machine() {
  shut_down
  boot
}

boot
scene systemd/scenes install_and_meet_docker
scene systemd/scenes run_commands
scene systemd/scenes end_hanging_checks
scene systemd/scenes start_before_shutdown
reboot_machine
scene systemd/scenes check_after_shutdown

for engine in docker podman; do
  scene systemd/scenes begin_databases "$engine"
  scene systemd/scenes update_databases 1 10
  reboot_machine
  scene systemd/scenes update_databases 11 20
  scene systemd/scenes count_rows
done

scene systemd/scenes purge
scene systemd/scenes upgrade
conclude
