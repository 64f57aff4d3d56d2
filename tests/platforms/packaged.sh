#!/bin/bash
# The system tests with the optimized programs of the packages. Only they show a fault of the optimizer.
set -euo pipefail
source .ci/steps

step 'build the package'
folder=$PWD/target/platforms/packaged
mkdir -p "$folder"
package=$(deploy/package --guided always --out "$folder" tar)
tar -xzf "$package" -C "$folder" --strip-components 1

step 'the programs have no symbols'
for program in fleetd fleetctl fleet-tools; do
  sections=$(readelf --sections "$folder/$program")
  check test "$(grep -cF .symtab <<<"$sections")" = 0
done

step 'the system tests'
export FLEET_TEST_FLEETD=$folder/fleetd FLEET_TEST_FLEETCTL=$folder/fleetctl FLEET_TEST_FLEET_TOOLS=$folder/fleet-tools
check cargo test --locked --test system -- --skip releases:: --skip when_the_clock_jumps
echo 'Not run: the data of releases, and a clock that jumps, because a static program ignores LD_PRELOAD.'

step 'all scenarios of the language'
FLEET_TEST_SIZE=ci check cargo test --locked --test system conformance:: -- --include-ignored --skip official_kit --skip scripts_pass
echo 'Not run: the official kit and the scenarios with scripts, which need further software.'
conclude
