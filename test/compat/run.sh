#!/bin/sh
# Runs the named scripts of this folder, for example `run.sh aws rclone`, and starts a server for the clients among them.
# Each suite prints its checks and its counts; the last line is the sum. SHERD_COMPAT_ENDPOINT=http://… with AWS_ACCESS_KEY_ID
# and AWS_SECRET_ACCESS_KEY tries the clients on a server that is already running.
# NODES=4 spreads the requests over four nodes. With KILLS=1 the last of them gets none, and is killed again and again.
# SERVER=minio starts a real MinIO instead of sherd.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
. "$here/server.sh"
: "${SHERD_COMPAT_DIR:=${XDG_CACHE_HOME:-$HOME/.cache}/sherd-compat}"
export SHERD_COMPAT_DIR SHERD_BIN

SUITES=${*:?name the scripts to run, as test/suites.ts does}

# Midnight Commander has the same name as MinIO's client.
if [ -z "${SHERD_COMPAT_MC:-}" ] && mc --version 2> /dev/null | grep -q MinIO; then
  SHERD_COMPAT_MC=$(command -v mc)
  export SHERD_COMPAT_MC
fi

scratch=$(mktemp -d "${TMPDIR:-/tmp}/sherd-compat.XXXXXX")
sums=$scratch/sums
trap 'stop_server; rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM

python=$SHERD_COMPAT_DIR/python/bin/python
node=node
if [ "$(node --version 2>/dev/null | sed 's/^v\([0-9]*\).*/\1/')" -lt 20 ] 2>/dev/null; then node=bun; fi

command_of() {
  case $1 in
    boto3 | django-storages) echo "$python -B $here/clients/$1-suite.py" ;;
    aws-sdk | aws-sdk-2 | minio-js | tus) echo "$node $here/clients/$1.mjs" ;;
    arrow | pages | takeover | executable | entrypoint | image | libc | chart | kubernetes) echo "sh $here/$1.sh" ;;
    deb | rpm) echo "sh $here/service.sh $1" ;;
    aws | minio-go | minio-java | rclone | s3cmd | restic | mc) echo "sh $here/clients/$1.sh" ;;
    docker | kubelet | source-build) echo "sh $here/$1.sh" ;;
    *) echo "compat: there is no script $1" >&2 && echo false ;;
  esac
}

run_suite() {
  echo "== $1"
  WORK=$scratch/$1
  mkdir -p "$WORK"
  export WORK
  # The command is words: an interpreter and a script.
  { $(command_of "$1") 2>&1; echo "exit status $?"; } | tee "$WORK.log" | grep -v '^exit status '
  awk '
    /^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { passed = $1; failed = $3; skipped = $5; counted = 1 }
    /^exit status / { status = $3 }
    END {
      if ((status != 0 || !counted) && failed == 0) failed = 1
      print passed + 0, failed + 0, skipped + 0
    }' "$WORK.log" >> "$sums"
}

needs_server() {
  case $1 in docker | kubelet | source-build) return 1 ;; esac
  case $1 in arrow | pages | takeover | executable | entrypoint | image | libc | deb | rpm | chart | kubernetes) return 1 ;; esac
}

has_clients() {
  for suite in $SUITES; do needs_server "$suite" && return 0; done
  return 1
}

if has_clients; then
  sh "$here/install.sh" || echo "compat: some clients are missing; their suites fail below"
  export AWS_ACCESS_KEY_ID="${AWS_ACCESS_KEY_ID:-compat-root}"
  export AWS_SECRET_ACCESS_KEY="${AWS_SECRET_ACCESS_KEY:-compat-root-secret}"
  export AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true
  export AWS_CONFIG_FILE="$scratch/no-aws-config" AWS_SHARED_CREDENTIALS_FILE="$scratch/no-aws-credentials"
  if [ -n "${SHERD_COMPAT_ENDPOINT:-}" ]; then
    ENDPOINT=$SHERD_COMPAT_ENDPOINT
  else
    mkdir -p "$scratch/server"
    export SHERD_ROOT_USER="$AWS_ACCESS_KEY_ID" SHERD_ROOT_PASSWORD="$AWS_SECRET_ACCESS_KEY"
    if start_store "$scratch/server"; then ENDPOINT=$ADDRESS; else ENDPOINT=; fi
    unset SHERD_ROOT_USER SHERD_ROOT_PASSWORD
  fi
  # The clients talk to loopback only; rclone 1.60 refuses to start with a bundle of its own.
  unset AWS_CA_BUNDLE
  export ENDPOINT AWS_PAGER=
fi

for suite in $SUITES; do
  if needs_server "$suite" && [ -z "$ENDPOINT" ]; then
    echo "== $suite: no server"
    echo "0 1 0" >> "$sums"
  else
    run_suite "$suite"
  fi
done
if [ -n "${KILLS:-}" ] && [ -n "$SERVER_PID" ]; then
  kills=$(grep -c '"event":"killed"' "$SERVER_LOG") || echo "0 1 0" >> "$sums"
  echo "== a node was killed $kills times"
fi

echo
awk '
  { passed += $1; failed += $2; skipped += $3 }
  END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }' "$sums"
