# What `.ci/run` cannot do on one Linux machine: run on real Windows and macOS, and release.
# Logic belongs into the scripts, which `.ci/run` tests.
name: Systems

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch: # all but publishing

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, windows-2025, macos-15, macos-15-intel]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    steps:
      - run: git config --global core.autocrlf false # tests compare files byte by byte
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python -m pip install -c tests/constraints.txt -e '.[embedded,test]'
      - run: CI=false python -m tests # those that need Debian's programs are skipped
      - run: flamenco-p2p selftest --report selftest.txt
        if: ${{ !cancelled() }}
        continue-on-error: true # it judges the network, too, and a Mac runner has no multicast
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: selftest-${{ matrix.system }}
          path: selftest.txt
          overwrite: true

  build:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python -m pip install -c tests/constraints.txt -e '.[downloads]'
      - run: python -m downloads --release
        env:
          SIGN_WINDOWS_COMMAND: ${{ secrets.SIGN_WINDOWS_COMMAND }}
          SIGN_MACOS_COMMAND: ${{ secrets.SIGN_MACOS_COMMAND }}
      - uses: actions/upload-artifact@v7
        with:
          name: downloads
          path: dist/
          overwrite: true

  check:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, windows-2025, macos-15]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/download-artifact@v8
        with:
          name: downloads
          path: dist/
      - run: python -m downloads.check
      - uses: actions/upload-artifact@v7
        with:
          name: checked-${{ matrix.system }}
          path: dist/checked/
          overwrite: true

  image:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: docker compose --file examples/compose.yaml up --wait # builds it; ends when it is healthy
        env:
          NODE_NETWORK: bridge # so that the node meets no farm
      - run: docker compose --file examples/compose.yaml down --volumes

  publish:
    needs: [test, check, image]
    if: github.event_name == 'push' && github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # for the release
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/download-artifact@v8
        with:
          name: downloads
          path: dist/
      - uses: actions/download-artifact@v8
        with:
          pattern: checked-*
          merge-multiple: true
          path: dist/checked/
      - run: python -m downloads.publish "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
