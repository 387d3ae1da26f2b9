#!/bin/sh
# The fast checks, in parallel: format and lint (Biome), floating promises (oxlint), types (tsc), unused exports (knip)
# and house rules (tidy). Prints the output of those that failed only.
set -u
cd "$(dirname "$0")/.."

results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT

gate() {
  name=$1
  shift
  { "$@" > "$results/$name.out" 2>&1 || : > "$results/$name.failed"; } &
}

gate biome biome check --error-on-warnings --colors=off .
gate oxlint oxlint --type-aware --deny-warnings src test bench packaging
gate tsc tsc --noEmit -p .
gate tsc-console tsc --noEmit -p src/api/console/web
gate knip bun node_modules/.bin/knip-bun --no-progress
gate tidy bun test --timeout 600000 --only-failures test/unit/tidy
wait

status=0
for name in biome oxlint tsc tsc-console knip tidy; do
  if [ -e "$results/$name.failed" ]; then
    status=1
    echo "check: $name failed"
    cat "$results/$name.out"
  else
    echo "check: $name ok"
  fi
done
exit $status
