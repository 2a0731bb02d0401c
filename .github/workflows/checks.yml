# The checks for each push, and each week the main job with Docker's newest packages and Armbian's newest scripts.
name: checks

on:
  push:
    branches: ["**"]
  pull_request:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  ci:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # `.ci/run` needs root on Debian 12. Labs need namespaces, and folders that are not on overlayfs.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host --volume /mnt/labs:/var/tmp --volume /mnt/cache:/var/cache/skep
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: rustup component add clippy rustfmt
      - name: Name a DNS server that lab nodes reach, unlike the container's own
        run: echo 'nameserver 9.9.9.9' >/etc/resolv.conf
      - run: git config --global --add safe.directory "$PWD" && .ci/run

  newest-docker:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install stable --profile minimal && rustup default stable
      - run: cargo build --locked
      - name: Load the modules that lab nodes cannot load
        run: sudo modprobe --all overlay br_netfilter vxlan ip_vs ip_vs_rr xt_ipvs
      - run: sudo .ci/newest-docker target/debug/skep

  newest-armbian:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        # The newest branch of a release, and the development branch.
        branch: ["v[0-9][0-9].[0-9][0-9]", main]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host --volume /mnt/labs:/var/tmp --volume /mnt/cache:/var/cache/skep
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Get the scripts of Armbian's first boot
        env:
          BRANCH: ${{ matrix.branch }}
          ARMBIAN: https://github.com/armbian/build
        run: |
          newest=$(git ls-remote --heads --sort=version:refname "$ARMBIAN" "refs/heads/$BRANCH" | tail -n 1)
          git clone --depth 1 --branch "${newest##*/}" "$ARMBIAN" /opt/armbian
      - name: Name a DNS server that lab nodes reach, unlike the container's own
        run: echo 'nameserver 9.9.9.9' >/etc/resolv.conf
      - run: for tests in first_boot first_hour_goes; do cargo test --locked --test lab "$tests"; done
        env:
          SKEP_ARMBIAN: /opt/armbian
          SKEP_REQUIRE: all
