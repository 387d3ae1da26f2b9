# Sourced by run.sh and takeover.sh: start_server and stop_server of one server on loopback, any free port.
# start_server FOLDER ARGUMENTS…: runs SHERD_BIN in FOLDER with the caller's environment; sets ADDRESS and SERVER_PID, or
# returns 1 with the log shown. The server says its address in the log event "listening" (--json, on stdout).
# start_store FOLDER FLAGS…: the same for an empty store of four drives. With NODES=4 it has so many nodes, and ADDRESS
# spreads the requests over them (nodes.ts). With SERVER=minio it is a real MinIO.
# The caller sets `root` to the top of the repository.

: "${SHERD_BIN:=$(cd "$(dirname "$0")/../.." && pwd)/dist/sherd}"
SERVER_PID=

start_store() {
  server_folder=$1
  shift
  if [ "${SERVER:-}" = minio ]; then
    launch env PATH="$root/.tools/bin:$PATH" bun "$root/test/compat/minio-server.ts"
  elif [ "${NODES:-1}" -le 1 ]; then
    start_server "$server_folder" "$@" './d{1...4}'
  else
    launch env SHERD_BIN="$SHERD_BIN" PATH="$root/.tools/bin:$PATH" bun "$root/test/compat/nodes.ts" "$@"
  fi
}

start_server() {
  server_folder=$1
  shift
  launch "$SHERD_BIN" server --json --address 127.0.0.1:0 "$@"
}

launch() {
  SERVER_LOG=$server_folder/server.log
  ADDRESS=
  (cd "$server_folder" && exec "$@" > "$SERVER_LOG" 2>&1) &
  SERVER_PID=$!
  tries=0
  while [ -z "$ADDRESS" ]; do
    ADDRESS=$(grep -s '"event":"listening"' "$SERVER_LOG" | head -n 1 | sed -n 's/.*"address":"\([^"]*\)".*/\1/p')
    tries=$((tries + 1))
    if ! kill -0 "$SERVER_PID" 2>/dev/null || [ "$tries" -gt 1200 ]; then
      if [ -n "$ADDRESS" ]; then return 0; fi
      echo "the server did not start:"
      tail -n 20 "$SERVER_LOG"
      stop_server
      return 1
    fi
    [ -n "$ADDRESS" ] || sleep 0.1
  done
}

stop_server() {
  if [ -n "$SERVER_PID" ]; then
    kill -TERM "$SERVER_PID" 2>/dev/null
    wait "$SERVER_PID" 2>/dev/null
  fi
  SERVER_PID=
}
