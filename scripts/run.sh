#!/bin/sh
# A server on ./data1 … ./data4 of this clone, which it makes on the first run. ADDRESS=:9100 chooses another port.
# NODES=4: a four-node cluster on consecutive ports, each with a folder below ./data. Ctrl-C ends all.
# SITES=2: two stores on two ports, below ./data, that replicate the bucket "shared" to each other.
set -eu
cd "$(dirname "$0")/.."

address=${ADDRESS:-:9000}
if [ "${SITES:-1}" -gt 2 ] || { [ "${SITES:-1}" = 2 ] && [ "${NODES:-1}" -gt 1 ]; }; then
  echo "make run starts two sites at most, each with one node" >&2
  exit 2
fi
if [ "${NODES:-1}" -le 1 ] && [ "${SITES:-1}" -le 1 ]; then
  exec dist/sherd server --address "$address" './data{1...4}'
fi

first=${address##*:}
servers=
trap 'kill $servers 2> /dev/null || :' TERM
trap : INT # the terminal sends it to the servers, too

# start NAME NUMBER ENDPOINT…: all servers but the first print only warnings, prefixed with their names.
start() {
  name=$1$2 port=$((first + $2 - 1))
  shift 2
  set -- --console-address "127.0.0.1:$((port + 100))" "$@" # port 9001 belongs to the second server
  if [ "$port" = "$first" ]; then
    dist/sherd server --address "127.0.0.1:$port" "$@" &
  else
    rm -f "build/$name.pipe"
    mkfifo "build/$name.pipe"
    sed -u "s/^/$name: /" "build/$name.pipe" >&2 &
    dist/sherd server --address "127.0.0.1:$port" --quiet "$@" > "build/$name.pipe" 2>&1 &
  fi
  servers="$servers $!"
}

status=0
if [ "${SITES:-1}" = 2 ]; then
  for site in 1 2; do start site "$site" "./data/site$site/d{1...4}"; done
  bun scripts/replicate-bucket.ts shared "http://127.0.0.1:$first" "http://127.0.0.1:$((first + 1))" ||
    { status=1; kill $servers 2> /dev/null || :; }
else
  set --
  for node in $(seq "$NODES"); do
    set -- "$@" "http://127.0.0.1:$((first + node - 1))$PWD/data/node$node"
  done
  for node in $(seq "$NODES"); do start node "$node" "$@"; done
fi
for server in $servers; do
  while kill -0 "$server" 2> /dev/null; do wait "$server" || :; done
done
exit $status
