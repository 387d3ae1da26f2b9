#!/bin/sh
# The C tests of the codec (test/unit/native), each program in every build that this machine can make and run: with
# AddressSanitizer and UndefinedBehaviorSanitizer, the pool and its flows with ThreadSanitizer, and for arm64 under
# qemu-user, so that NEON runs. The ciphers are also compared with the runtime's, with and without emulated VAES.
# The fuzz targets replay their corpus once; scripts/fuzz-native.sh fuzzes from it.
# arm64 needs a cross compiler and qemu (SHERD_ARM64=off leaves it out).
# A build that is not possible here is reported and counted as skipped. Last line "N passed, N failed, N skipped".
set -u
cd "$(dirname "$0")/.."

TESTS=$(for source in test/unit/native/*-test.c; do basename "$source" -test.c; done)
FUZZED=$(for source in test/unit/native/fuzz/*-fuzz.c; do basename "$source" -fuzz.c; done)
ARM64_PACKAGES="gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user"
WRAPS=-Wl,--wrap=sherd_hash,--wrap=sherd_encode,--wrap=sherd_rebuild_slots,--wrap=sherd_verify_slots,--wrap=sherd_digest_final
FLAGS="-std=c11 -pthread -Wall -Wextra -Wno-psabi -Wno-maybe-uninitialized -g0"
# A hang is a failure. On a slow and busy machine, the longest program takes about two minutes.
SECONDS_MAX=900

mkdir -p build
work=$(mktemp -d build/codec-native.XXXXXX)
trap 'rm -rf "$work"' EXIT
: > "$work/sums"

export RUNTIME_VECTORS="$work/runtime-vectors"
.tools/bin/bun test/unit/native/runtime-vectors.ts "$RUNTIME_VECTORS" || exit 1

# The flags are unquoted below, so that they split into words.
# shellcheck disable=SC2086
build() { # NAME COMPILER FLAGS…: the library's objects and the tests, in $work/NAME
  name=$1 cc=$2
  shift 2
  mkdir "$work/$name"
  for source in src/base/codec/native/*.c src/base/codec/native/*/*.c test/unit/native/*.c test/unit/native/fuzz/*.c; do
    echo "$source"
  done | xargs -P 4 -I{} sh -c 'cc=$1 out=$2 source=$3; shift 3; exec $cc "$@" -c "$source" -o "$out/$(basename "$source" .c).o"' \
    build "$cc" "$work/$name" {} $FLAGS "$@" || return 1
  objects=$(for source in src/base/codec/native/*.c src/base/codec/native/*/*.c; do echo "$work/$name/$(basename "$source" .c).o"; done)
  for target in $FUZZED; do
    $cc $FLAGS "$@" "$work/$name/fuzz-main.o" "$work/$name/$target-fuzz.o" $objects -o "$work/$name/$target-fuzz" || return 1
  done
  for test in $TESTS; do
    wraps=
    if [ "$test" = coding ]; then wraps=$WRAPS; fi
    $cc $FLAGS "$@" $wraps "$work/$name/check.o" "$work/$name/$test-test.o" $objects -o "$work/$name/$test-test" || return 1
  done
}

count() { # PASSED FAILED SKIPPED
  echo "$1 $2 $3" >> "$work/sums"
}

run() { # NAME PROGRAM [RUNNER]: one program of a build, its counts into the sum
  name=$1 test=$2 corpus=
  shift 2
  case $test in *-fuzz) corpus=test/unit/native/corpus/${test%-fuzz} ;; esac
  echo "codec-native: $test ($name)"
  timeout "$SECONDS_MAX" "$@" "$work/$name/$test" ${corpus:+"$corpus"} > "$work/output" 2>&1
  status=$?
  cat "$work/output"
  sum=$(grep -E '^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$' "$work/output" | tail -n 1 | sed 's/[^0-9 ]//g')
  # shellcheck disable=SC2086
  set -- $sum
  if [ "$status" -ne 0 ] && [ "${2:-0}" -eq 0 ]; then
    echo "codec-native: $test ($name) ended with status $status"
    count "${1:-0}" 1 "${3:-0}"
  else
    count "$1" "$2" "$3"
  fi
}

skip() { # NAME REASON
  echo "skip codec $1: $2"
  count 0 0 1
}

native_flags() {
  case $(${CC:-gcc} -dumpmachine) in
    x86_64*) echo -march=x86-64-v2 ;;
  esac
}

sanitized() {
  # shellcheck disable=SC2046
  build asan "${CC:-gcc}" -O1 -fsanitize=address,undefined -fno-sanitize-recover=all $(native_flags) ||
    { echo "codec-native: the build with sanitizers failed"; count 0 1 0; return; }
  for test in $TESTS; do run asan "$test-test"; done
  for target in $FUZZED; do run asan "$target-fuzz"; done
}

threads() {
  # shellcheck disable=SC2046
  if ! build tsan "${CC:-gcc}" -O1 -fsanitize=thread $(native_flags); then
    echo "codec-native: the build with ThreadSanitizer failed"
    count 0 1 0
    return
  fi
  # TSan does not support the memory layout of some kernels, unless address randomization is off.
  for program in pool-test flow-test; do
    if setarch -R true 2> /dev/null; then run tsan "$program" setarch -R; else run tsan "$program"; fi
  done
}

# A CPU chooses only some of the x86-64 kernels of AES-GCM, and qemu has no AVX-512.
# shellcheck disable=SC2086
cipher_kernels() {
  case $(${CC:-gcc} -dumpmachine) in x86_64*) ;; *) return ;; esac

  cc="${CC:-gcc} $FLAGS -O1 -march=x86-64-v2"
  native=src/base/codec/native
  others=$(find $native/cipher -name '*.c' ! -name gcm-kernels.c)
  $cc -r -DEMULATED_VAES $others test/unit/native/check.c test/unit/native/runtime-ciphers-test.c -o "$work/ciphers.o"

  for vaes in 0 1; do
    mkdir "$work/vaes-$vaes"
    if $cc -DEMULATED_VAES=$vaes -include test/unit/native/emulated-vaes.h $native/cpu.c $native/cipher/gcm-kernels.c \
      "$work/ciphers.o" -o "$work/vaes-$vaes/runtime-ciphers-test"; then
      run "vaes-$vaes" runtime-ciphers-test
    else
      echo "codec-native: the build with EMULATED_VAES=$vaes failed"
      count 0 1 0
    fi
  done
}

have_arm64() {
  command -v aarch64-linux-gnu-gcc > /dev/null && { command -v qemu-aarch64 || command -v qemu-aarch64-static; } > /dev/null
}

arm64() {
  if [ "${SHERD_ARM64:-on}" = off ]; then skip arm64 "SHERD_ARM64=off"; return; fi
  if ! have_arm64; then
    skip arm64 "install $ARM64_PACKAGES"
    return
  fi
  qemu=$(command -v qemu-aarch64 || command -v qemu-aarch64-static)
  if ! build arm64 aarch64-linux-gnu-gcc -O2 -static; then
    echo "codec-native: the build for arm64 failed"
    count 0 1 0
    return
  fi
  for test in $TESTS; do run arm64 "$test-test" env SHERD_EMULATED=1 "$qemu"; done
  for target in $FUZZED; do run arm64 "$target-fuzz" "$qemu"; done
}

sanitized
threads
cipher_kernels
arm64

awk '
  { passed += $1; failed += $2; skipped += $3 }
  END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }' "$work/sums"
