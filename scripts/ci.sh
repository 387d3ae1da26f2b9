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
# Options of make for the targets that are done.
made=

# step TARGET VARIABLE=VALUE…: runs `make`, prints its output when it has ended, and records the counts of its last line.
step() {
  echo "ci: make $* has started"
  log=$(mktemp "$work/log.XXXXXX")
  started=$(date +%s)
  # shellcheck disable=SC2086
  make --no-print-directory $made "$@" > "$log" 2>&1
  status=$?
  flock "$work/expected" cat "$log"

  unexpected=$(grep -E '^(\(skip\)|\(todo\)|skip) ' "$log" | sort -u | grep -Evf "$work/expected" | sed 's/^/unexpected skip: /')
  counts=$(awk -v status="$status" -v unexpected="$(printf %s "$unexpected" | grep -c .)" '
    /^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { passed = $1; failed = $3; skipped = $5; counted = 1 }
    END {
      if (status != 0 && failed == 0) failed = 1
      if (status == 0 && !counted) passed = 1
      print passed + 0, failed + unexpected, skipped + 0
    }' "$log")
  echo "$counts" >> "$work/sums"

  # shellcheck disable=SC2086
  set -- "$*" $counts
  echo "ci: make $1: $2 passed, $3 failed, $4 skipped in $(($(date +%s) - started)) s" | tee -a "$work/steps"
  if [ "$3" != 0 ]; then
    { echo "ci: failures of make $1"; echo "$unexpected"; failures_in "$log"; } >> "$work/failures"
  fi
}

# failures_in LOG: what is repeated at the end, because CI services often keep only the tail of a long log.
# Bun prints the reason of a failure before its name, the other programs after it.
failures_in() {
  {
    grep -B 20 '^(fail)' "$1" | head -n 42
    grep -E -A 6 '^(FAIL|error:|check: .* failed)' "$1" | head -n 30
  } | cut -c 1-300
}

# has PROGRAM: a missing one counts as a skip.
has() {
  command -v "$1" > /dev/null && return
  echo "skip $1: not installed"
  echo "0 0 1" >> "$work/sums"
  return 1
}

clients_lane() {
  step compat SHORT=1
  step compat NODES=4 SUITES="boto3 aws-sdk minio-js mc"
  if has minio; then
    step differential SEEDS=1
    step interop
  fi
  step targets TARGETS="webhook redis postgresql nats jetstream mqtt elasticsearch"
  step packages SHORT=1
}

own_lane() {
  if has chromium; then step console-test ONLY="first-minutes sharing"; fi # the nightly workflow runs all of it
  step test-slow TESTS_AT_ONCE=2
  step cluster SHORT=1
  step cluster SHORT=1 SHERD_PROCESSES=2
}

# From eight cores on, a node is several processes by default.
processes_lane() {
  step test TESTS="test/e2e/api test/e2e/security test/e2e/api/site-replication.slow.ts" SHERD_PROCESSES=2 TESTS_AT_ONCE=2
  step native
  if has spin; then step verify SHORT=1 TESTS_AT_ONCE=1; fi
}

SHERD_COMPAT_MC=${SHERD_COMPAT_MC:-$(command -v mc | while read -r mc; do "$mc" --version 2>&1 | grep -q MinIO && echo "$mc"; done)}
export SHERD_COMPAT_MC

step check
step build
# A step must not replace dist/sherd while another one runs it.
made="--old-file=setup --old-file=build"
step test

# Most of these steps use one core or wait, so three run at a time.
clients_lane &
clients=$!
processes_lane &
processes=$!
own_lane
for lane in "$clients" "$processes"; do
  wait "$lane" || echo "0 1 0" >> "$work/sums"
done

echo
echo "ci: make audit was not run: it needs a registry that has advisories"
cat "$work/steps" "$work/failures"
awk '
  { passed += $1; failed += $2; skipped += $3 }
  END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }' "$work/sums"
