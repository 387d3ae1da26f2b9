#!/bin/sh
# The commands of the documentation, with the clients that they name (test/e2e/server/pages.slow.ts).
here=$(cd "$(dirname "$0")" && pwd)
root=$here/../..
export PATH="$root/.tools/bin:${SHERD_COMPAT_DIR:-$HOME/.cache/sherd-compat}/python/bin:$PATH"
export SHERD_BIN="${SHERD_BIN:-$(cd "$root" && pwd)/dist/sherd}" PAGES_CLIENTS="aws mc"
unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
cd "$root" && exec bun test/support/runner/run-files.ts test/e2e/server/pages.slow.ts
