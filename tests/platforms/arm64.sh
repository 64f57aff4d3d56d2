#!/bin/bash
# Static programs for arm64 under emulation: a job with a shell command. Three emulated nodes would be too slow for the demo.
set -euo pipefail
source .ci/steps
source tests/platforms/machine
target=aarch64-unknown-linux-gnu
folder=$platforms/arm64
# conda-forge gets a version some months after its release. Until then, run `rustup target add` first.
rust_version=$(rustc --version | cut -d " " -f 2)

step 'install a cross-compiler and the emulator'
if ! type aarch64-linux-gnu-gcc jq >/dev/null 2>&1; then
  apt-get update -qq
  apt-get install -y -qq --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross jq >/dev/null
fi
# Before version 9, the emulator cannot make a process the reaper of its descendants, which the guards of jobs need.
if [ ! -x "$folder/qemu/usr/bin/qemu-aarch64" ]; then
  install_debian
  mkdir -p "$folder"
  unshare --mount --pid --fork chroot "$base" bash -ec 'cd /tmp; apt-get update -qq; apt-get download -qq qemu-user
    dpkg --extract qemu-user_*.deb qemu; rm qemu-user_*.deb'
  mv "$base/tmp/qemu" "$folder/qemu"
fi
if [ ! -d "$(rustc --print sysroot)/lib/rustlib/$target" ]; then
  [ -x "$folder/rust-$rust_version/bin/cargo" ] || micromamba create -q -y -p "$folder/rust-$rust_version" -c conda-forge --no-deps "rust=$rust_version" \
    "rust-std-$(uname -m)-unknown-linux-gnu=$rust_version" "rust-std-$target=$rust_version"
  PATH=$folder/rust-$rust_version/bin:$PATH
fi

step 'build the programs'
# These are the flags of `deploy/package`.
CARGO_INCREMENTAL=0 CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc \
  CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTFLAGS='-C target-feature=+crt-static -C relocation-model=static' \
  cargo build --locked --target "$target" --target-dir "$folder/build" --bin fleetd --bin fleetctl

step 'run a job'
# Since Linux 6.7, a user namespace has its own list of emulators. So the machine's list does not change.
check env QEMU="$folder/qemu" PATH="$folder/build/$target/debug:$PATH" unshare --user --map-root-user --mount --net --pid --fork \
  --mount-proc bash -euo pipefail -c 'source tests/platforms/arm64/scenes; emulate; shell_job'
conclude
