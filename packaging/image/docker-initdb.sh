#!/bin/bash
# Runs the scripts in /docker-entrypoint-initdb.d in the order of their names. The server starts this as its
# SHERD_INIT_PROGRAM once it serves, and ends with this exit code if that is not 0.
#   --ended    only asks whether the scripts have succeeded for the server that runs now
scripts=/docker-entrypoint-initdb.d
[ -d "$scripts" ] || exit 0

say() { echo "docker-initdb.sh: $*" >&2; }

# Prints the folder with the state of process $1. /dev/shm can be written with a read-only root, and may outlive the
# container, so the name has the time at which the process began.
state_of() {
  local fields
  read -ra fields 2> /dev/null < "/proc/$1/stat" || return
  echo "/dev/shm/sherd-initdb-$1-${fields[21]}"
}

have_succeeded() {
  local state pid
  for state in /dev/shm/sherd-initdb-*; do
    pid=${state#*initdb-}
    [ "$state" = "$(state_of "${pid%-*}")" ] && grep -qsx 0 "$state/exit-code" && return
  done
  return 1
}

set_alias() {
  unset MC_HOST_local
  # The server's certificate need not name the address of its own container.
  case $AWS_ENDPOINT_URL in https:*) export MC_INSECURE=true ;; esac
  printf '%s\n' "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" | mc alias set local "$AWS_ENDPOINT_URL" --api S3v4 &&
    mc ready local
}

run_scripts() {
  local file
  [ -r "$scripts" ] && [ -x "$scripts" ] || { say "user $(id -u) cannot read $scripts"; return 1; }
  set_alias > /dev/null || return

  for file in "$scripts"/*; do
    [[ $file = *.sh ]] || { say "ignoring $file"; continue; }
    say "running $file"
    if [ -x "$file" ]; then "$file"; else bash -e -o pipefail "$file"; fi || return
  done
  say "the scripts have ended"
}

if [ "${1:-}" = --ended ]; then
  # A script that waits for the server must not wait for itself.
  [ -n "${IN_INITDB:-}" ] || have_succeeded
  exit
fi

shopt -s nullglob
umask 022 # health checks may run as another user
state=$(state_of "$PPID") || exit

# `mc admin service restart` replaces the server within its process, and the new one starts this again. The scripts of
# the first run go on meanwhile, so this run only passes their exit code on.
if [ -d "$state" ]; then
  until [ -s "$state/exit-code" ]; do sleep 0.2; done
  exit "$(cat "$state/exit-code")"
fi

export IN_INITDB=1 MC_CONFIG_DIR=$state/mc
mkdir "$state" && mkdir -m 700 "$MC_CONFIG_DIR" || exit
run_scripts
code=$?
rm -rf "$MC_CONFIG_DIR"
echo "$code" > "$state/exit-code"
exit "$code"
