# A tag `vVERSION` publishes a release. Started by hand on a branch, this builds and tests, and publishes nothing.
name: release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install stable --profile minimal && rustup default stable
      - name: Compare the tag with the version
        if: github.ref_type == 'tag'
        run: |
          version=$(cargo metadata --no-deps --format-version 1 | jq -r '.packages[] | select(.name == "skep").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but Cargo.toml has the version $version"
            exit 1
          fi
      - run: cargo dist --yes
        env:
          # The archive for macOS must not be left out.
          SKEP_REQUIRE: all
          SKEP_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}
      - name: Collect the files that SHA256SUMS lists
        working-directory: target/dist
        run: |
          mkdir ../published
          cut -c 67- SHA256SUMS | xargs cp -t ../published SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/published
          if-no-files-found: error

  install:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm, macos-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: release
      - run: sh release/install.sh --prefix "$RUNNER_TEMP/skep" "file://$PWD/release"
      - run: '"$RUNNER_TEMP/skep/bin/skep" schema | jq -e .properties.nodes'

  test-on-macos:
    runs-on: macos-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install stable --profile minimal && rustup default stable
      # The tests of completions and of key files need newer versions than Apple's.
      - run: brew install bash openssl@3 && echo "$(brew --prefix openssl@3)/bin" >>"$GITHUB_PATH"
      - run: cargo test --locked --no-fail-fast

  publish:
    if: github.ref_type == 'tag'
    needs: [install, test-on-macos]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: release
      - name: Publish
        working-directory: release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum --check SHA256SUMS
          case $GITHUB_REF_NAME in *-*) early=true ;; *) early=false ;; esac
          changes=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$early" \
            --title "skep ${GITHUB_REF_NAME#v}" --notes "[What has changed]($changes)" ./*
