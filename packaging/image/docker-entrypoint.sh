#!/bin/bash
# Starts the server as the entry point of MinIO's image does: `minio server …` or `server …`. Bitnami's image and chart give
# no command, only variables and a volume at /bitnami/minio/data.
#
# Where it starts as root, sherd runs as the user to whom the data on the drives belongs: the server, and commands such as `heal`.
# A server gives empty drives of root to user 1000, or to MINIO_UID and MINIO_GID. Another user (--user, runAsUser) stays that user.
# That user can rename and link anything in its directories. The server therefore runs as root only on evidence that the
# user cannot forge, and startup fails if the evidence is ambiguous.
trap 'exit 143' TERM # the first process of a container ignores signals that it does not handle
shopt -s nullglob dotglob globstar
case ${1:-} in minio | sherd | silo) shift ;; esac

# The paths in a command of the client are no drives.
case ${1:-} in
  mc | mcli | /usr/bin/mc | /usr/bin/mcli) exec "$@" ;;
  client) exec /usr/bin/sherd "$@" ;;
esac

if [ "$*" = "server /data" ]; then
  bitnami=${MINIO_DATA_DIR:-/bitnami/minio/data} named=()
  [ ! -d "$bitnami" ] || named=("$bitnami")
  case ${MINIO_DISTRIBUTED_MODE_ENABLED:-} in
    [Yy]es | [Tt]rue | 1)
      named=()
      for node in ${MINIO_DISTRIBUTED_NODES//[,;]/ }; do
        [[ $node = */* ]] || node+=$bitnami
        named+=("${MINIO_SCHEME:-http}://$node")
      done
      ;;
  esac
  if [ ${#named[@]} != 0 ]; then
    set -- server --address ":${MINIO_API_PORT_NUMBER:-9000}" "${named[@]}"
    [ "${MINIO_SCHEME:-http}" = http ] || set -- "$@" --certs-dir "${MINIO_CERTS_DIR:-/certs}"
  fi
fi

drives=() missing=()
certificates=~/.minio/certs
[ -e "$certificates/public.crt" ] || [ ! -d ~/.silo/certs ] || certificates=~/.silo/certs

# Finds the folders of drives in arguments, also those of this node in http://node{1...4}/data{1...2}.
find_drives() {
  local argument before='' folder
  for argument in "$@"; do
    case $before in -S | -certs-dir | --certs-dir) certificates=$argument before=''; continue ;; esac
    case $argument in -S=* | -certs-dir=* | --certs-dir=*) certificates=${argument#*=} ;; esac
    before=$argument
    argument=${argument#*-resize-from=}
    # Only braces, and letters that mean nothing to the shell, reach eval: {1...4} is {1..4} there.
    [[ $argument =~ ^(https?://[^/]+)?(/[A-Za-z0-9/._{}-]*)$ ]] || continue
    for folder in $(eval "echo ${BASH_REMATCH[2]//.../..}"); do
      if [ -d "$folder" ]; then drives+=("$folder"); else missing+=("$folder"); fi
    done
  done
}

say() { echo "docker-entrypoint.sh: $*" >&2; }

# Whether this process may change to user $1, which is "UID:GID". That takes the capabilities SETUID and SETGID.
can_become() { setpriv --reuid="${1%:*}" --regid="${1#*:}" --clear-groups true 2> /dev/null; }

# Continues as user $1 with the command in the other arguments, or ends the start.
become() {
  if ! can_become "$1"; then
    say "cannot change to user ${1%:*}, the owner of the drives, without the capabilities SETUID and SETGID." \
      "Start the container with --user $1"
    exit 1
  fi
  exec setpriv --reuid="${1%:*}" --regid="${1#*:}" --clear-groups "${@:2}"
}

# Whether nobody but root can have changed what folder $1 is, or the names in it.
is_roots() {
  local path=${1%/} mode
  while [ -n "$path" ]; do
    [ "$(stat -c %u "$path") $(stat -L -c %u "$path")" = "0 0" ] || return 1
    mode=$(stat -L -c %a "$path")
    # Others cannot rename root's folder in a sticky one above it.
    ((!(8#$mode & 0022) || (8#$mode & 01000 && ${#path} < ${#1} - 1))) || return 1
    path=${path%/*}
  done
}

are_roots() {
  local folder
  for folder in "$@"; do is_roots "$folder" || return 1; done
}

# Prints "UID:GID" of the data on drive $1, nothing if it is empty. The first file that the server wrote decides for the
# whole drive.
owner_of_data() {
  local system=$1/.minio.sys owner
  if [ -f "$system/format.json" ] && [ ! -L "$system" ] && [ ! -L "$system/format.json" ]; then
    owner=$(stat -c %u:%g "$system/format.json")
    # A file of root's can be moved into a folder of the user's.
    case $owner in 0:*) stat -c %u:%g "$system" ;; *) echo "$owner" ;; esac
    return
  fi
  for owner in $(find "$1" -mindepth 1 -maxdepth 1 ! -name lost+found -exec stat -c %u:%g {} + | sort -u); do
    if [ "${owner%:*}" != 0 ] || is_roots "$1"; then echo "$owner"; fi
  done
}

# Prints "UID:GID" for empty folders: their owners but root. Folders of root alone go to the default user.
owner_of_folders() {
  if stat -c %u:%g "$@" | grep -v '^0:'; then return; fi
  # Root of a user namespace is an ordinary user outside, to whom the files shall belong.
  if grep -qE '^ *0 +0 ' /proc/self/uid_map; then echo "${MINIO_UID:-1000}:${MINIO_GID:-1000}"; else echo 0:0; fi
}

# Prints a certificate or secret that user $1 may not read, and that it cannot have made so itself, if there is one.
# It replaces its shell, so it is called in a subshell.
unreadable_for() {
  local name files=("$certificates"/** /run/secrets/**)
  for name in ${!MINIO_@} ${!SHERD_@}; do
    case $name in *_FILE) files+=("${!name}") ;; esac
  done
  # shellcheck disable=SC2016
  become "$1" /bin/bash -c 'for file; do
    [ ! -e "$file" ] || [ -r "$file" ] || [ -O "$file" ] || [ -w "${file%/*}" ] || { echo "$file"; exit; }
  done' bash "${files[@]}"
}

# Continues as the owner of the drives. Returns if it has to be root.
run_as_owner() {
  local drive user file owners is_new=false empty=()
  for drive in "${drives[@]}"; do
    [ -n "$(owner_of_data "$drive")" ] || empty+=("$drive")
  done
  [ ${#empty[@]} != ${#drives[@]} ] || is_new=true
  if $is_new; then
    owners=$(owner_of_folders "${drives[@]}" | sort -u)
  else
    owners=$(for drive in "${drives[@]}"; do owner_of_data "$drive"; done | sort -u)
  fi
  user=${owners%%$'\n'*}
  if grep -qv "^${user%:*}:" <<< "$owners"; then
    say "the drives belong to several users (${owners//$'\n'/, }). Give them to one: chown -R UID:GID DRIVE"
    exit 1
  fi
  if [ "${user%:*}" = 0 ]; then
    say "running as root, the owner of the drives"
    return
  fi
  if $is_new && are_roots "${drives[@]}" && ! can_become "$user"; then
    say "running as root, because the drives are new and the container may not change its user"
    return
  fi

  file=$(unreadable_for "$user") || exit 1
  if [ -n "$file" ]; then
    say "user ${user%:*}, the owner of the drives, cannot read $file"
    $is_new || exit 1
    say "running as root, because the drives are new"
    return
  fi
  [ "$1" = server ] || empty=() # nobody else begins something on a drive
  for drive in "${empty[@]}"; do
    [ "$(stat -c %u "$drive")" = "${user%:*}" ] || chown -h "$user" "$drive" || ! $is_new || ! is_roots "$drive" || {
      say "running as root, because $drive cannot be given to user ${user%:*}"
      return
    }
  done
  become "$user" /usr/bin/sherd "$@"
}

# Where no drive exists yet, continues as the user who can have moved them away, if there is one.
run_as_owner_above() {
  local folder
  for folder in "${missing[@]}"; do
    while [ -n "$folder" ] && [ ! -d "$folder" ]; do folder=${folder%/*}; done
    is_roots "$folder" || become "$(owner_of_folders "$folder")" /usr/bin/sherd "$@"
  done
}

if [ "$(id -u)" = 0 ]; then
  # The variables are split into words, one per drive.
  # shellcheck disable=SC2086
  find_drives "$@" ${MINIO_VOLUMES:-} ${SHERD_VOLUMES:-} ${SHERD_RESIZE_FROM:-}
  if [ ${#drives[@]} = 0 ]; then run_as_owner_above "$@"; else run_as_owner "$@"; fi
fi
exec /usr/bin/sherd "$@"
