#!/bin/sh
# The commands of the documentation, with the clients that they name (test/process/pages.trial.ts). SHERD_COMPAT_MC names
# MinIO's client; without it the blocks with `mc` are left out.
here=$(cd "$(dirname "$0")" && pwd)
root=$here/../..
export PATH="$root/.tools/bin:${SHERD_COMPAT_DIR:-$HOME/.cache/sherd-compat}/python/bin:$PATH"
export SHERD_BIN="${SHERD_BIN:-$(cd "$root" && pwd)/dist/sherd}" PAGES_CLIENTS="aws${SHERD_COMPAT_MC:+ mc}"
unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
exec sh "$root/scripts/test-summary.sh" test/process/pages.trial.ts
