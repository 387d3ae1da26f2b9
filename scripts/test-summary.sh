#!/bin/sh
# Runs `bun test` on the folders or files given and ends with the plain line "N passed, N failed, N skipped".
# An error outside a test, and a run that died before its summary, count as one failure. Exit status 0 only when nothing failed.
set -u
cd "$(dirname "$0")/.."

mkdir -p build
run=$(mktemp -d "$PWD/build/test-run.XXXXXX")
output=$run/output
trap 'rm -rf "$run"' EXIT
trap 'exit 130' INT TERM

files=$(find "$@" \( -name '*.test.ts' -o -name '*.spec.ts' \) -not -path 'test/compat/*' 2>/dev/null | sort)
case $1 in *.trial.ts) files=$* ;; esac # trials run only where they are named
if [ -z "$files" ]; then
  echo "no tests in $*"
  echo "0 passed, 0 failed, 0 skipped"
  exit 0
fi

# The tests in these folders start servers. Each run compiles its own, so that none is older than the sources.
case $files in *test/process/* | *test/s3/* | *test/security/*)
  if ! scripts/test-programs.sh "$run"; then
    echo "0 passed, 1 failed, 0 skipped"
    exit 1
  fi
  export SHERD_BIN="${SHERD_BIN:-$run/sherd}" CRASHING_BIN="$run/sherd-crashing"
esac

# Only a test that hangs takes ten minutes: a slow machine slows tests down, but does not fail them.
# Three files at a time (TESTS_AT_ONCE): most tests wait for processes and drives as long as they compute.
# The names are made by `find` in this tree: kebab-case, no blanks. "./" makes them paths, not filters.
{ bun test --timeout 600000 "--parallel=${TESTS_AT_ONCE:-3}" $(printf './%s ' $files) 2>&1; echo "exit status $?" ; } | tee "$output" | grep -v '^exit status '

awk '
  / pass$/ && NF == 2 { passed = $1; summary = 1 }
  / fail$/ && NF == 2 { failed = $1 }
  / errors?$/ && NF == 2 { errors = $1 }
  / skip$/ && NF == 2 { skipped += $1 }
  / todo$/ && NF == 2 { skipped += $1 }
  /^exit status / { status = $3 }
  END {
    if (errors > failed) failed = errors # Bun counts them as failed tests too
    if ((!summary || status != 0) && failed == 0) failed = 1
    printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
    exit failed > 0
  }' "$output"
