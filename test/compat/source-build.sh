#!/bin/sh
# The build from a source archive without .git, in a path with spaces, and with clang. The archive has the last commit,
# without uncommitted changes.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
. test/compat/server.sh
needs clang clang
needs dpkg-deb dpkg
sources="$WORK/my projects/sherd 1"
export CC=clang GZIP_LEVEL=1

mkdir -p "$sources"
git archive HEAD | tar -x -C "$sources"
cd "$sources" || exit 1

builds_without_warnings() {
  make build > "$WORK/build.log" 2>&1 || { tail -n 25 "$WORK/build.log"; return 1; }
  ! grep warning: "$WORK/build.log"
}

check "make build works with clang, without warnings" builds_without_warnings
check "... which has compiled the codec" grep -q "clang version" build/libsherd-codec.so
check "... and the codec passes its tests" env QUICK=1 bun test --only-failures --timeout 600000 ./test/unit/base/codec

SHERD_BIN=$sources/dist/sherd
trap stop_server EXIT
check "the executable starts a server" start_server "$sources" './d{1...4}'

for target in static image deb; do check "make $target works" make "$target"; done
finish
