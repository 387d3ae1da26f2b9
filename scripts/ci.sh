#!/bin/sh
# What continuous integration runs. Every step runs, even after a failure. The last line sums their tests: a step
# without counts of its own is one test. A skip that .ci/expected-skips does not list is a failure.
set -u
cd "$(dirname "$0")/.."

mkdir -p build
work=$(mktemp -d build/ci.XXXXXX)
trap 'rm -rf "$work"' EXIT
grep -v '^#\|^$' .ci/expected-skips > "$work/expected"
: > "$work/failures"

# step TARGET VARIABLE=VALUE…: runs `make`, and records the counts of its last line.
step() {
  echo "ci: make $*"
  started=$(date +%s)
  { make --no-print-directory "$@" 2>&1; echo "exit status $?"; } | tee "$work/log" | grep -v '^exit status '
  unexpected=$(grep -E '^(\(skip\)|\(todo\)|skip) ' "$work/log" | sort -u | grep -Evf "$work/expected" | sed 's/^/unexpected skip: /')
  awk -v unexpected="$(printf %s "$unexpected" | grep -c .)" '
    /^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { passed = $1; failed = $3; skipped = $5; counted = 1 }
    /^exit status / { status = $3 }
    END {
      if (status != 0 && failed == 0) failed = 1
      if (status == 0 && !counted) passed = 1
      print passed + 0, failed + unexpected, skipped + 0
    }' "$work/log" >> "$work/sums"
  set -- "$*" $(tail -n 1 "$work/sums")
  echo "ci: make $1: $2 passed, $3 failed, $4 skipped in $(($(date +%s) - started)) s" >> "$work/steps"
  # Failures are repeated at the end, because CI services often keep only the tail of a long log.
  if [ "$3" != 0 ]; then
    { echo "ci: failures of make $1"; echo "$unexpected"; grep -E -A 6 '^(\(fail\)|FAIL|check: .* failed)' "$work/log" | head -n 40; } |
      cut -c 1-300 >> "$work/failures"
  fi
}

SHERD_COMPAT_MC=${SHERD_COMPAT_MC:-$(command -v mc | while read -r mc; do "$mc" --version 2>&1 | grep -q MinIO && echo "$mc"; done)}
export SHERD_COMPAT_MC

step check
# More crash points, planted bugs and slow clients than in `make test` alone.
export CRASH_STRIDE=9 PLANT_STRIDE=1 SLOW_CLIENTS=1000 TESTS_AT_ONCE=2
step test
step native
step build
step compat
step compat NODES=4 SUITES="boto3 aws-sdk minio-js mc"
if command -v minio > /dev/null; then
  step differential SEEDS=1
  step interop
else
  echo "skip minio: not installed" && echo "0 0 1" >> "$work/sums"
fi
if command -v chromium > /dev/null; then
  step console-test
else
  echo "skip chromium: not installed" && echo "0 0 1" >> "$work/sums"
fi
step targets TARGETS="webhook redis postgresql nats jetstream mqtt elasticsearch"
step cluster SHORT=1
SHORT=1 step packages

cat "$work/steps" "$work/failures"
awk '
  { passed += $1; failed += $2; skipped += $3 }
  END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }' "$work/sums"
