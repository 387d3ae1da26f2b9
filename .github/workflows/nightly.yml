name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Reads the names of all suites from test/suites.ts.
  table:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    outputs:
      suites: ${{ steps.names.outputs.suites }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - run: scripts/setup.sh
      - id: names
        run: |
          suites=$(.tools/bin/bun test/support/runner/main.ts names)
          echo "suites=$suites" >> "$GITHUB_OUTPUT"

  # One job for each suite. A suite that lacks a prerequisite fails its job.
  suite:
    name: ${{ matrix.suite }}
    needs: table
    runs-on: ubuntu-latest
    # The runner stops a hung suite earlier, and keeps the suite's log.
    timeout-minutes: 330
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.table.outputs.suites) }}
    env:
      SHERD_COMPAT_DIR: /tmp/sherd-compat
      KAFKA_LIBS: /tmp/sherd-compat/kafka
      S3TESTS_DIR: ${{ github.workspace }}/build/s3-tests
      CHROMIUM: /usr/bin/google-chrome
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - if: matrix.suite == 's3-tests'
        uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          repository: ceph/s3-tests
          ref: 8f0ae7b404a3a2fcf7038bf1e6bf29544fe9b6a3
          path: build/s3-tests
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version-file: test/e2e/linearizability/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
      - run: sudo --preserve-env env "PATH=$PATH" .ci/install nightly
      # Root, because some suites mount file systems and create network namespaces.
      - run: sudo --preserve-env env "PATH=$PATH:$SHERD_COMPAT_DIR/conda/bin" make nightly SUITE=${{ matrix.suite }}
      - if: failure()
        run: sudo chown -R "$USER" build
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.suite }}
          path: |
            build/suites
            build/linearizability/out-*
            build/fuzz-native/*-failed-*

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - run: make audit
