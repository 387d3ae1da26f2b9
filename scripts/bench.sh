#!/bin/sh
# Micro benchmarks of bench/micro, then the load generator of bench/macro against dist/sherd. See bench/README.md.
# BENCH names another file or folder of bench/ to run instead, for example macro/growth or minio.
set -eu
cd "$(dirname "$0")/.."

if [ -n "${BENCH:-}" ]; then
  for file in "bench/$BENCH.ts" "bench/$BENCH/main.ts"; do
    if [ -e "$file" ]; then exec bun "$file" "$@"; fi
  done
  echo "bench: there is no benchmark $BENCH; bench/README.md lists them" >&2
  exit 2
fi

for file in bench/micro/*.ts; do
  if [ -e "$file" ]; then bun "$file"; fi
done
if [ -e bench/macro/main.ts ]; then bun bench/macro/main.ts "$@"; fi
