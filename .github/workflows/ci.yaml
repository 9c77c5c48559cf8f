# Runs each step of the gate and the slow tier as a job of its own. The nightly run is the release check,
# with the newest Go, fuzzing, and searches for tests that fail by chance and for known vulnerabilities.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      full:
        description: Run the long sweeps in full and with new seeds, as "make release-check" does
        type: boolean

permissions:
  contents: read

env:
  KMSD_TEST_FULL: ${{ (inputs.full || github.event_name == 'schedule') && '1' || '' }}

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      checks: ${{ steps.list.outputs.checks }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        run: |
          read -ra more <<<"$MORE"
          names=$(.ci/run --list gate slow "${more[@]}")
          echo "checks=$(jq -Rnc '[inputs]' <<<"$names")" >>"$GITHUB_OUTPUT"
        env:
          MORE: ${{ env.KMSD_TEST_FULL && 'release repeat newest-go' || 'guests' }}

  check:
    name: ${{ matrix.check }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (inputs.full || github.event_name == 'schedule') && 180 || 90 }}
    strategy:
      fail-fast: false
      matrix:
        check: ${{ fromJSON(needs.list.outputs.checks) }}
    # The checks install Debian's packages, create network namespaces and mount file systems.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build earlier commits
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run "$CHECK"
        env:
          CHECK: ${{ matrix.check }}

  # The quick tests on the platforms that the checks only compile for.
  platform:
    name: ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, ubuntu-24.04-arm]
    env:
      KMSD_TEST_FULL: ""
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: go install ./cmd/kmsd && kmsd dev -- kmsd key create shop
      - run: go test -timeout 30m ./...

  # The check "windows" tests the client under Wine.
  windows:
    name: windows-latest
    runs-on: windows-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: go install ./cmd/kmsd
      - run: kmsd version

  vulncheck:
    if: inputs.full || github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - run: make vulncheck

  fuzz:
    if: inputs.full || github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: make fuzz
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
