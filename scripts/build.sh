#!/bin/sh
# dist/sherd: Bun, the program, the console and the codec library in one file. The library is embedded by an import in src/base/codec; a worker is
# an entry point of its own (src/base/sys/sqlite-tables.ts names it).
#   build.sh                 dist/sherd, for this machine and its glibc
#   build.sh ARCH-dynamic    dist/sherd-linux-ARCH-dynamic, which uses the system's glibc, for the packages
#   build.sh ARCH            the same file, and the static executable dist/sherd-linux-ARCH
# ARCH is amd64 or arm64, and either can be built on both. The same sources, compiler and glibc give the same bytes.
#   GLIBC=FOLDER    embeds the glibc in FOLDER instead of this machine's glibc
#   GLIBC=apt       embeds the current glibc from this machine's apt sources. The default for the other architecture,
#                   because the glibc of a cross compiler gets no security fixes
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

# The compiler embeds the source maps, but also leaves copies next to its output.
work=$(mktemp -d "$PWD/build/compile.XXXXXX")
trap 'rm -rf "$work"' EXIT

if [ $# = 0 ]; then
  bun "$compiler" "$work/sherd" --bytecode
  mv "$work/sherd" dist/sherd
  exit
fi

target=$1
arch=${target%-dynamic}
case $arch in
  amd64) bun=bun-linux-x64-baseline machine=x86_64 ;;
  arm64) bun=bun-linux-aarch64 machine=aarch64 ;;
  *) echo "build: amd64, arm64, amd64-dynamic or arm64-dynamic, not $target" >&2; exit 2 ;;
esac

# Bun for that architecture is only copied, so that it need not run here.
runtime=$PWD/.tools/$bun-$(bun --version)/bun
[ -e "$runtime" ] || scripts/fetch-bun.sh "$bun" "$(bun --version)" "$runtime"

cc=${CC:-gcc}
glibc=${GLIBC:-}
if [ "$(uname -m)" != "$machine" ]; then
  cc=$machine-linux-gnu-gcc
  glibc=${GLIBC:-apt}
fi
if ! command -v "${cc%% *}" > /dev/null; then
  echo "build: $target needs $cc (Debian: gcc-$(echo "$machine" | tr _ -)-linux-gnu)" >&2
  exit 1
fi

library=$PWD/build/codec-$arch/libsherd-codec.so
CC=$cc OUT=$library scripts/codec.sh

# A copy of the sources, with the library of that target where the import looks for it.
mkdir "$work/build"
cp "$library" build/console.zip "$work/build"
cp -R src package.json tsconfig.json "$work"
ln -s "$PWD/node_modules" "$work/node_modules"
(cd "$work" && bun "$compiler" sherd --bytecode --target="$bun" --runtime="$runtime")

CC=$cc bun packaging/executable/link.ts dynamic "$work/sherd" "dist/sherd-linux-$arch-dynamic"
[ "$target" = "$arch" ] || exit 0

if [ "$glibc" = apt ]; then
  scripts/unpack-debs.sh "$arch" "$work/glibc" libc6
  glibc=$work/glibc/files/usr/lib/$machine-linux-gnu
fi
CC=$cc GLIBC=$glibc bun packaging/executable/link.ts static "$work/sherd" "dist/sherd-linux-$arch"
