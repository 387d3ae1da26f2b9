#!/bin/sh
# Fuzzes the codec's C code with AddressSanitizer and UndefinedBehaviorSanitizer: each target of test/unit/native/fuzz
# for SECONDS_EACH,
# from its corpus and from what earlier runs found (build/fuzz-native). An input that fails stays as build/fuzz-native/TARGET-failed-….
#   SECONDS_EACH=60    ONLY="s2 dare"    SEED=1    0 seconds: only the inputs that are there
#   INPUTS="FILE…"     runs only these, once: it replays a failure
#   CORPUS=keep        afterwards the corpus is the smallest inputs that reach what all of them reach, and those that have a name with
#                      a hyphen: what once failed
# The targets have the entry point of libFuzzer, but clang 14 refuses the codec: it wants a constant where reed-solomon-kernels.c has an
# argument of an inlined function.
# Last line "N passed, N failed, N skipped", of targets.
set -u
cd "$(dirname "$0")/.."

sources=test/unit/native/fuzz
work=build/fuzz-native
flags="-std=c11 -pthread -Wall -Wextra -Wno-psabi -Wno-maybe-uninitialized -g1 -O1 -fsanitize=address,undefined -fno-sanitize-recover=all"
case $(${CC:-gcc} -dumpmachine) in
  x86_64*) flags="$flags -march=x86-64-v2" ;;
esac

mkdir -p "$work/objects" "$work/tmp"
# The flags are unquoted, so that they split into words.
# shellcheck disable=SC2086
for source in src/base/codec/native/*.c src/base/codec/native/*/*.c; do echo "$source"; done |
  xargs -P 4 -I{} sh -c 'cc=$1 out=$2 source=$3; shift 3; exec $cc "$@" -c "$source" -o "$out/$(basename "$source" .c).o"' \
    build "${CC:-gcc}" "$work/objects" {} $flags -fsanitize-coverage=trace-pc,trace-cmp || exit 2

passed=0 failed=0
for source in "$sources"/*-fuzz.c; do
  target=$(basename "$source" -fuzz.c)
  case " ${ONLY:-$target} " in *" $target "*) ;; *) continue ;; esac
  # shellcheck disable=SC2086
  ${CC:-gcc} $flags "$source" "$sources/fuzz-main.c" "$work"/objects/*.o -o "$work/$target-fuzz" || exit 2
  echo "fuzz-native: $target"
  found=$work/$target corpus=test/unit/native/corpus/$target
  mkdir -p "$found"
  set -- --seconds "${SECONDS_EACH:-60}" --seed "${SEED:-1}" --keep "$found" "$corpus" "$found"
  # shellcheck disable=SC2086
  [ -z "${INPUTS:-}" ] || set -- $INPUTS
  if TMPDIR=$PWD/$work/tmp "$work/$target-fuzz" "$@"; then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
  fi
  if [ "${CORPUS:-}" = keep ]; then
    mkdir "$work/fewest" && "$work/$target-fuzz" --keep "$work/fewest" "$corpus" "$found" &&
      find "$corpus" -name '*-*' -exec cp {} "$work/fewest" \; && rm -rf "$corpus" && mv "$work/fewest" "$corpus"
  fi
done
rm -rf "$work/tmp"
echo "$passed passed, $failed failed, 0 skipped"
exit $((failed > 0 || passed == 0))
