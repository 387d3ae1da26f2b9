#!/bin/sh
# Runs the tests while four busy loops load the CPU. A slow machine may slow tests down, but must not make them fail.
set -u
cd "$(dirname "$0")/.."

pids=
for _ in 1 2 3 4; do
  sh -c 'while :; do :; done' &
  pids="$pids $!"
done
# The loops are this script's own; their pids are split into words.
# shellcheck disable=SC2086
trap 'kill $pids' EXIT
scripts/test-summary.sh "${@:-test}"
