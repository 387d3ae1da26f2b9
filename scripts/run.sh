#!/bin/sh
# A server on ./data1 … ./data4 of this clone, which it makes on the first run. ADDRESS=:9300 chooses the first port.
# NODES=4: a four-node cluster, each node with a folder below ./data. Ctrl-C ends all.
# SITES=2: two stores below ./data that replicate the bucket "shared" to each other.
# Each server takes the next two ports: one for S3, then one for its console.
set -eu
cd "$(dirname "$0")/.."

address=${ADDRESS:-:9000}
if [ "${SITES:-1}" -gt 2 ] || { [ "${SITES:-1}" = 2 ] && [ "${NODES:-1}" -gt 1 ]; }; then
  echo "make run starts two sites at most, each with one node" >&2
  exit 2
fi

first=${address##*:}
case $first in
  '' | *[!0-9]*) echo "ADDRESS needs a port, as in ADDRESS=:9300" >&2; exit 2 ;;
esac

if [ "${NODES:-1}" -le 1 ] && [ "${SITES:-1}" -le 1 ]; then
  console=${address%:*}:$((first == 0 ? 0 : first + 1))
  console=${SHERD_CONSOLE_ADDRESS:-${MINIO_CONSOLE_ADDRESS:-$console}}
  exec dist/sherd server --address "$address" --console-address "$console" './data{1...4}'
fi

servers=
trap 'kill $servers 2> /dev/null || :' TERM
trap : INT # the terminal sends it to the servers, too

s3_port() { echo $((first + 2 * ($1 - 1))); }

# start NAME NUMBER ENDPOINT…: all servers but the first print only warnings, prefixed with their names.
start() {
  name=$1$2 port=$(s3_port "$2")
  echo "$1 $2: S3 at http://127.0.0.1:$port, console at http://127.0.0.1:$((port + 1))"
  shift 2
  set -- --address "127.0.0.1:$port" --console-address "127.0.0.1:$((port + 1))" "$@"
  if [ "$port" = "$first" ]; then
    dist/sherd server "$@" &
  else
    rm -f "build/$name.pipe"
    mkfifo "build/$name.pipe"
    # The banner of the first server has pointed out the credentials.
    sed -u "/default credentials in use/d; s/^/$name: /" "build/$name.pipe" >&2 &
    dist/sherd server --quiet "$@" > "build/$name.pipe" 2>&1 &
  fi
  servers="$servers $!"
}

status=0
if [ "${SITES:-1}" = 2 ]; then
  for site in 1 2; do start site "$site" "./data/site$site/d{1...4}"; done
  bun scripts/replicate-bucket.ts shared "http://127.0.0.1:$first" "http://127.0.0.1:$(s3_port 2)" ||
    { status=1; kill $servers 2> /dev/null || :; }
else
  set --
  for node in $(seq "$NODES"); do
    set -- "$@" "http://127.0.0.1:$(s3_port "$node")$PWD/data/node$node"
  done
  for node in $(seq "$NODES"); do start node "$node" "$@"; done
fi
for server in $servers; do
  while kill -0 "$server" 2> /dev/null; do wait "$server" || :; done
done
exit $status
