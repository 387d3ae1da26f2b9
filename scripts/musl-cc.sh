#!/bin/sh
# Compiles a shared library for musl. Debian's musl-gcc does that for one architecture only, and must be installed.
#   musl-cc.sh ARCH COMPILER ARGUMENTS…    ARCH is amd64 or arm64, and COMPILER a gcc for it. musl is fetched into .tools/musl-ARCH
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
arch=$1 cc=$2
shift 2

musl=$root/.tools/musl-$arch
if [ ! -d "$musl" ]; then
  echo "build: fetching musl for $arch" >&2
  rm -rf "$musl.new"
  "$root/scripts/unpack-debs.sh" "$arch" "$musl.new" musl-dev linux-libc-dev
  mv "$musl.new" "$musl"
fi

machine=$("$cc" -dumpmachine | cut -d - -f 1)
include=$musl/files/usr/include lib=$musl/files/usr/lib/$machine-linux-musl
# libgcc's atomic operations call a function of glibc.
[ "$machine" != aarch64 ] || set -- -mno-outline-atomics "$@"

# musl's headers, the compiler's and the kernel's. With `-z defs`, a function that musl lacks fails the build and not the start.
exec "$cc" -nostdinc -isystem "$include/$machine-linux-musl" -isystem "$("$cc" -print-file-name=include)" \
  -isystem "$include" -isystem "$include/$machine-linux-gnu" \
  -nostdlib -Wl,-z,defs "$lib/crti.o" "$("$cc" -print-file-name=crtbeginS.o)" "$@" \
  "-L$lib" -lgcc -lc "$("$cc" -print-file-name=crtendS.o)" "$lib/crtn.o"
