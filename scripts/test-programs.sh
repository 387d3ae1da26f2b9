#!/bin/sh
# Compiles the programs that tests start (test/support/program.ts) into the folder $1. SHERD_BIN names a server to use instead.
# They hold their bytecode, so that several hundred starts do not each parse all sources again.
set -eu
cd "$(dirname "$0")/.."

compile() { # ENTRY NAME
  bun scripts/compile.ts "$folder/$2" --entry "$1" --bytecode
}

folder=$1
scripts/console.sh
if [ -z "${SHERD_BIN:-}" ]; then compile src/start.ts sherd; fi
# The short form of the crash test starts too few servers to make up for compiling one.
if [ -n "${LONG:-}${CRASH_STRIDE:-}" ]; then compile test/e2e/server/crashing-server.ts sherd-crashing; fi
