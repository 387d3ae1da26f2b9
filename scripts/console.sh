#!/bin/sh
# Builds the console's browser application, build/console.zip, when one of its sources is newer than the archive.
set -eu
cd "$(dirname "$0")/.."

archive=build/console.zip
sources="src/api/console src/domain/iam/policy src/base/core/formats scripts/console-bundle.ts scripts/licences.ts bun.lock"
# shellcheck disable=SC2086
if [ ! -e "$archive" ] || [ -n "$(find $sources -newer "$archive" -type f | head -n 1)" ]; then
  echo "build: the console" >&2
  bun scripts/console-bundle.ts
fi
