#!/bin/bash
# Writes the data and the names of a release to tests/releases/NAME. Run it in a checkout of the release.
# `fleet-tools` must be next to FLEETD. The jobs need Python, and Node.js in PATH or FLEET_NODE_DIR.
# The names of the release before it are deleted.
# It starts nodes on loopback addresses (127.83.0.x, ports 7000 and 8000) and ends them.
set -euo pipefail
if [ $# -ne 3 ]; then
    echo "usage: make.sh NAME FLEETD FLEETCTL" >&2
    exit 2
fi
cd "$(dirname "$0")/../.."
folder=$PWD/tests/releases/$1
export FLEET_TEST_FLEETD=$(realpath "$2") FLEET_TEST_FLEETCTL=$(realpath "$3")
export FLEET_TEST_FLEET_TOOLS=$(dirname "$FLEET_TEST_FLEETD")/fleet-tools
FLEET_MAKE_RELEASE=$folder cargo test --test system releases::making -- --ignored
rm -f tests/releases/*/names.txt
FLEET_WRITE_NAMES=$1 cargo test --test system releases::contract
du -sh "$folder"
