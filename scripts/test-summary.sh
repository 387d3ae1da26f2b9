#!/bin/sh
# Runs `bun test` on the folders or files given and ends with the plain line "N passed, N failed, N skipped".
# Exit status 0 only when nothing failed. TESTS_AT_ONCE=n sets how many files run in parallel.
set -u
cd "$(dirname "$0")/.."

mkdir -p build
run=$(mktemp -d "$PWD/build/test-run.XXXXXX")
trap 'rm -rf "$run"' EXIT
trap 'exit 130' INT TERM

files=$(
  for path in "$@"; do
    case $path in
      *.slow.ts) echo "$path" ;; # trials run only where they are named
      *) find "$path" \( -name '*.test.ts' -o -name '*.spec.ts' \) -not -path 'test/compat/*' 2>/dev/null ;;
    esac
  done | sort
)
if [ -z "$files" ]; then
  echo "no tests in $*"
  echo "0 passed, 0 failed, 0 skipped"
  exit 0
fi

# The tests in these folders start servers. Each run compiles its own, so that none is older than the sources.
case $files in *test/e2e/server/* | *test/e2e/api/* | *test/e2e/security/*)
  if ! scripts/test-programs.sh "$run"; then
    echo "0 passed, 1 failed, 0 skipped"
    exit 1
  fi
  export SHERD_BIN="${SHERD_BIN:-$run/sherd}"
  if [ -e "$run/sherd-crashing" ]; then export CRASHING_BIN="$run/sherd-crashing"; fi
esac

# The names are made by `find` in this tree: kebab-case, no blanks.
# shellcheck disable=SC2086
bun test/support/runner/main.ts "$run" $files
