#!/bin/sh
# dist/sherd: Bun, the program, the console and the codec library in one file. The library is embedded by an import in src/base/codec; a worker is
# an entry point of its own (src/base/sys/sqlite-tables.ts names it).
#   build.sh           dist/sherd, for this machine
#   build.sh TARGET    dist/sherd-linux-TARGET for amd64, arm64, amd64-musl or arm64-musl, whichever this machine is. It starts on
#                      every processor of that architecture, also those without AVX2. The same sources and compiler give the same bytes.
set -eu
cd "$(dirname "$0")/.."

compiler=$PWD/scripts/compile.ts

# Sources without a repository of their own may lie in another. Their packager can set the variable.
if [ -z "${BUILD_COMMIT:-}" ] && [ -e .git ]; then
  BUILD_COMMIT=$(git describe --always --dirty --abbrev=12 --exclude='*') || true
  export BUILD_COMMIT
fi

scripts/console.sh
mkdir -p dist
if [ $# = 0 ]; then
  bun "$compiler" dist/sherd
  exit
fi

target=$1
case $target in
  amd64) bun=bun-linux-x64-baseline machine=x86_64 ;;
  arm64) bun=bun-linux-aarch64 machine=aarch64 ;;
  amd64-musl) bun=bun-linux-x64-musl-baseline machine=x86_64 ;;
  arm64-musl) bun=bun-linux-aarch64-musl machine=aarch64 ;;
  *) echo "build: amd64, arm64, amd64-musl or arm64-musl, not $target" >&2; exit 2 ;;
esac

# Bun for that architecture is only copied, so that it need not run here.
runtime=.tools/$bun-$(bun --version)
[ -e "$runtime/bun" ] || scripts/fetch-bun.sh "$bun" "$(bun --version)" "$runtime/bun"

cc=gcc
[ "$(uname -m)" = "$machine" ] || cc=$machine-linux-gnu-gcc
command -v "$cc" > /dev/null || { echo "build: $target needs $cc (Debian: gcc-$(echo "$machine" | tr _ -)-linux-gnu)" >&2; exit 1; }

library=$PWD/build/codec-$target/libsherd-codec.so
case $target in *-musl) cc="scripts/musl-cc.sh ${target%-musl} $cc" ;; esac
CC=$cc OUT=$library scripts/codec.sh

# A copy of the sources, with the library of that target where the import looks for it.
tree=build/$target
rm -rf "$tree"
mkdir -p "$tree/build"
cp "$library" build/console.zip "$tree/build"
cp -R src package.json tsconfig.json "$tree"
ln -s "$PWD/node_modules" "$tree/node_modules"
out=$PWD/dist/sherd-linux-$target runtime=$PWD/$runtime/bun
(cd "$tree" && bun "$compiler" "$out" --target="$bun" --runtime="$runtime")
rm -rf "$tree"
