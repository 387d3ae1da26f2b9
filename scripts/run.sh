#!/bin/sh
# A server on ./data1 … ./data4 of this clone, which it makes on the first run. ADDRESS=:9100 chooses another port.
# NODES=4: four servers that are one store, on ports from there on, each with a folder below ./data. Ctrl-C ends all.
set -eu
cd "$(dirname "$0")/.."

address=${ADDRESS:-:9000}
if [ "${NODES:-1}" -le 1 ]; then
  exec dist/sherd server --address "$address" './data{1...4}'
fi

first=${address##*:}
set --
for node in $(seq "$NODES"); do
  set -- "$@" "http://127.0.0.1:$((first + node - 1))$PWD/data/node$node"
done
servers=
trap 'kill $servers 2> /dev/null || :' TERM
trap : INT # the terminal sends it to the servers, too
dist/sherd server --address "127.0.0.1:$first" "$@" &
servers=$!
for node in $(seq 2 "$NODES"); do # the others tell warnings only, each behind its name
  rm -f "build/node$node.pipe"
  mkfifo "build/node$node.pipe"
  sed -u "s/^/node$node: /" "build/node$node.pipe" >&2 &
  dist/sherd server --address "127.0.0.1:$((first + node - 1))" --quiet "$@" > "build/node$node.pipe" 2>&1 &
  servers="$servers $!"
done
for server in $servers; do
  while kill -0 "$server" 2> /dev/null; do wait "$server" || :; done
done
