# A short check of each change. `.ci/run` has the complete ones; see docs/internals/contributing.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # An advisory can appear, and a new seed can fail, without a change to the code.
  schedule:
    - cron: "17 5 * * 1"

permissions:
  contents: read

jobs:
  test:
    name: Tests on Linux
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build the last release from the history.
          fetch-depth: 0
      - run: rustup toolchain install stable --profile minimal && rustup default stable
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - run: sudo apt-get update && sudo apt-get install --yes postgresql
      # The command from the README. The tests download a server. Naming the shell turns on `pipefail`.
      - run: cargo test --workspace 2>&1 | tee "$RUNNER_TEMP/tests.log"
        shell: bash
      - name: Check that the tests of PostgreSQL ran
        run: |
          if grep 'SKIPPED: PostgreSQL' "$RUNNER_TEMP/tests.log"; then exit 1; fi
      - run: tests/upgrade/run

  simulation:
    name: New seeds of the simulation
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      LEASEHOLD_TEST_MINUTES: 30
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install stable --profile minimal && rustup default stable
      # With `--nocapture`, the log also shows the seed of a run that hangs or aborts.
      - run: cargo test --workspace --lib simulation::replay -- --nocapture 2>&1 | tee "$RUNNER_TEMP/seeds.log"
        shell: bash
      - name: Check that seeds ran
        run: grep ' simulated hours in ' "$RUNNER_TEMP/seeds.log"

  library:
    name: Library on ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      # The crate's guide.md is a symbolic link, which Git for Windows may otherwise check out as a plain file.
      - run: git config --global core.symlinks true
      - uses: actions/checkout@v6
      - run: rustup toolchain install stable --profile minimal && rustup default stable
      # The skipped tests start a Redis server. The simulation needs none.
      - run: >-
          cargo test -p leasehold --lib --features blocking,memory,metrics,schedule,serde,tls --
          --skip backend::redis::tests::
          --skip only_other_nodes_can_report_that_a_working_primary_was_replaced
          --skip random_patterns_match_as_on_a_server
      - if: runner.os == 'macOS'
        run: cargo build --locked -p leasehold-cli

  lint:
    name: Clippy and rustfmt
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install stable --profile minimal --component clippy,rustfmt && rustup default stable
      - run: cargo fmt --all -- --check
      - run: cargo clippy --workspace --all-targets --all-features -- -D warnings

  advisories:
    name: Security advisories
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories
