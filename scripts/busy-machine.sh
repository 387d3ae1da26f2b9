#!/bin/sh
# Runs a command while four busy loops load the CPU. A slow machine may slow tests down, but must not make them fail.
set -u

pids=
for _ in 1 2 3 4; do
  sh -c 'while :; do :; done' &
  pids="$pids $!"
done
# The loops are this script's own; their pids are split into words.
# shellcheck disable=SC2086
trap 'kill $pids' EXIT
trap 'exit 130' HUP INT TERM
"$@"
