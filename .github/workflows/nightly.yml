name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 80
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version-file: test/e2e/linearizability/go.mod
          cache: false
      - run: sudo apt-get update && sudo apt-get install -y nftables exfat-fuse exfatprogs faketime xfsprogs
      # Root, because the linearizability checker mounts file systems and creates network namespaces.
      - run: sudo env "PATH=$PATH" make nightly MINUTES=60
      - if: failure()
        run: sudo chown -R "$USER" build
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: failures
          path: |
            build/nightly
            build/fuzz-native/*-failed-*

  long-forms:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - run: sudo env "PATH=$PATH" make --keep-going test test-slow LONG=1 CRASH_STRIDE=9 MUTANT_STRIDE=1 SLOW_CLIENTS=1000
      - run: sudo env "PATH=$PATH" make test TESTS="$(echo test/e2e/api/*.slow.ts)" SHERD_PROCESSES=2

  verify:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - run: sudo apt-get update && sudo apt-get install -y spin
      - run: make verify

  clients:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      SHERD_COMPAT_DIR: /tmp/sherd-compat
      SHERD_COMPAT_MC: /tmp/sherd-compat/conda/bin/mc
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
      - run: .ci/install
      - run: test -x "$SHERD_COMPAT_MC" && make compat

  console:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - run: make console-test CHROMIUM="$(command -v google-chrome)"

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - run: make audit
