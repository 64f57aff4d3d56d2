#!/bin/bash
# The programs for Windows under Wine, alone and in a site with Linux nodes.
set -euo pipefail
source .ci/steps
source tests/platforms/machine
source tests/platforms/windows/tools
export CARGO_INCREMENTAL=0

# Before `use_tools`, whose variables would make cargo compile these programs again.
step 'build the programs for Linux'
build_programs

step 'install a cross-compiler and Wine'
install_compiler
install_wine
use_tools

step 'clippy for Windows'
programs=(--bin fleetd --bin fleetctl --bin fleet-tools --features fleet-tools/full)
check cargo clippy --locked --target "$target" "${programs[@]}" -- -D warnings

step 'build the programs for Windows'
cargo build --locked --target "$target" "${programs[@]}"
export FLEET_WINDOWS_PROGRAMS=$PWD/target/$target/debug FLEET_LINUX_PROGRAMS=$PWD/target/debug

step 'unit tests'
check with_new_windows cargo test --locked --target "$target" -p fleet-os --test system
check with_new_windows cargo test --locked --target "$target" -p fleet-windows
check with_new_windows cargo test --locked --target "$target" -p fleet-effects --lib platform::

step 'the programs, and a site with Linux nodes'
cd tests/platforms/windows
check with_new_windows python3 -B -m unittest --buffer --verbose test_*.py mixed_site.py
conclude
