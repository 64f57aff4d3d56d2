name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: '17 2 * * *'

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  test:
    name: ${{ github.event_name == 'schedule' && 'full' || 'gate' }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ github.event_name == 'schedule' && 360 || 90 }}
    # The scripts need Debian and root.
    container:
      image: rust:1.100.1-bookworm
      # Chaos and podman create namespaces and mounts. `--init` reaps the children of killed nodes.
      options: --privileged --init
      # Chaos creates loop devices, which appear only in the host's `/dev`.
      volumes:
        - /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          # `.ci/full` builds two earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install pip
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends python3-pip
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: Swatinem/rust-cache@v2
        with:
          # Only the gate on `main` saves the cache. All other runs read it.
          save-if: ${{ github.event_name == 'push' && github.ref == 'refs/heads/main' }}
      # The cache keeps the folders of installed tools, but not their files.
      - name: Keep only compiled dependencies
        run: mkdir -p target && find target -mindepth 1 -maxdepth 1 -type d ! -name debug -exec rm -rf {} +
      # The gate leaves out the suites of unchanged tools. The nightly run has them all.
      - if: github.event_name != 'schedule'
        run: .ci/run
      - if: github.event_name == 'schedule'
        run: .ci/full
      # The times of all tests, and the output of the failed ones.
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: test-reports
          path: target/test-reports

  # `.ci/platforms windows` runs the same tests under Wine, which has no UI Automation and no access lists.
  windows:
    runs-on: windows-2025
    timeout-minutes: 120
    env:
      AWS_LC_SYS_PREBUILT_NASM: 1
      FLEET_WINDOWS_PROGRAMS: ${{ github.workspace }}\target\debug
      PYTHONUTF8: 1
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: '3.12'
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --locked --bin fleetd --bin fleetctl --bin fleet-tools --features fleet-tools/full
      - run: cargo test --locked -p fleet-os --test system
      - run: cargo test --locked -p fleet-effects --lib 'platform::'
      - run: python -B -m unittest discover --buffer --verbose
        working-directory: tests/platforms/windows

  # `.ci/lint` leaves out this check, because it downloads the advisory database from the internet.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/install-linters
      - run: target/linters/programs/bin/cargo-deny --locked --workspace check --config .github/deny.toml advisories
