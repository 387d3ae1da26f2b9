#!/bin/sh
# Builds the native codec with a C compiler alone.
#   CC=cc        the compiler: gcc or clang, also a cross compiler
#   OUT=file     default build/libsherd-codec.so of the repository
#   SAN=1        with AddressSanitizer and UndefinedBehaviorSanitizer
#   CFLAGS=...   appended
# Newer instructions than x86-64-v2 are used only in functions that say so and are chosen at run time.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../../.." && pwd)
cc=${CC:-cc}
out=${OUT:-$root/build/libsherd-codec.so}

flags="-O3 -std=c11 -fPIC -shared -fvisibility=hidden -pthread -Wall -Wextra -Wno-psabi"
# clang does not have this warning, and would complain about the flag.
$cc --version | grep -q clang || flags="$flags -Wno-maybe-uninitialized"
case $($cc -dumpmachine) in
  x86_64*) flags="$flags -march=x86-64-v2" ;;
esac
if [ "${SAN:-0}" = 1 ]; then
  flags="$flags -g -fsanitize=address,undefined -fno-sanitize-recover=all"
else
  flags="$flags -s -include old-glibc.h"
fi

mkdir -p "$(dirname "$out")"
# Written to a temporary file and renamed, so that a running process keeps the library that it has mapped. The flags are
# unquoted, so that they split into words.
# shellcheck disable=SC2086
$cc -iquote "$here" $flags ${CFLAGS:-} "$here"/*.c "$here"/*/*.c -o "$out.$$" && mv "$out.$$" "$out"
