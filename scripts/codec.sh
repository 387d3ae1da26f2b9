#!/bin/sh
# Builds the native codec, build/libsherd-codec.so or OUT, when a source of it is newer than the library.
set -eu
cd "$(dirname "$0")/.."

library=${OUT:-build/libsherd-codec.so}
if [ ! -e "$library" ] || [ -n "$(find src/base/codec/native -newer "$library" -type f | head -n 1)" ]; then
  echo "build: the native codec" >&2
  sh src/base/codec/native/build.sh
fi
