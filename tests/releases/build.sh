#!/bin/bash
# Builds fleetd and fleetctl of an earlier commit into one folder, and prints the path of fleetd. Further arguments are for cargo.
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=${1:?usage: build.sh COMMIT}
folder=$PWD/target/releases/$commit
mkdir -p "$folder"
git archive "$commit" | tar -x -C "$folder"
cargo build --locked --manifest-path "$folder/Cargo.toml" --bin fleetd --bin fleetctl "${@:2}"
echo "$folder/target/debug/fleetd"
