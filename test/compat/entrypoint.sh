#!/bin/sh
# As which user the image's entry point starts the server, also after that user has rearranged its drives. Needs root, and no
# container: a script that prints its user stands for the server.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
[ "$(id -u)" = 0 ] || skip "only root can change to another user"
top=$(mktemp -d) && chmod 755 "$top" || exit 1
trap 'rm -rf "$top"' EXIT
printf '#!/bin/sh\necho "served by $(id -u)."\n' > "$top/server" && chmod 755 "$top/server"
sed "s|/usr/bin/sherd|$top/server|g" packaging/image/docker-entrypoint.sh > "$top/entrypoint"
at=$top/volume

# drives OWNER: two formatted drives, each with root's lost+found.
drives() {
  rm -rf "$at" && mkdir -p "$at/d1/.minio.sys" "$at/d2/.minio.sys" "$at/certs"
  touch "$at/d1/.minio.sys/format.json" "$at/d2/.minio.sys/format.json"
  chown -R "$1:$1" "$at/d1" "$at/d2" && mkdir -m 700 "$at/d1/lost+found" "$at/d2/lost+found"
}
start="bash $top/entrypoint server --certs-dir $at/certs $at/d{1...2}"
# shellcheck disable=SC2086
served_by() { says "served by $1." $start; }
as_user() { chroot --userspec=1234:1234 --groups= / sh -ec "cd $at; $1"; }

drives 1234
check "drives of a user are served by it" served_by 1234
as_user 'rm d1/.minio.sys/format.json; mv d1/lost+found d1/found'
check "T26: ... also without one format.json, and with lost+found renamed" served_by 1234
as_user 'for d in d1 d2; do rm -r $d/.minio.sys; done; mv d2/lost+found d2/.minio.sys'
check "... and if only root's folders are left" served_by 1234

drives 1234
mkdir "$top/roots" && touch "$top/roots/format.json"
as_user "for d in d1 d2; do rm -r \$d/.minio.sys; ln -s $top/roots \$d/.minio.sys; done"
check "... and with links to a file of root's" served_by 1234

drives 1234
chown 1234:1234 "$at" "$at/certs"
as_user 'ln -s /etc/shadow certs/private.key'
check "... and with a certificate that it has made unreadable" served_by 1234
as_user 'mv d1 e1; mv d2 e2'
check "... and if it has moved the drives away" served_by 1234
as_user "ln -s $top/roots d1; ln -s $top/roots d2"
check "... or put links to a folder of root's in their place" served_by 1234

drives 1234
mkdir "$at/new1" "$at/new2"
resize="bash $top/entrypoint server $at/new{1...2}"
# shellcheck disable=SC2086
check "a resize to empty drives is run by the owner of the old ones" says "served by 1234." env "SHERD_RESIZE_FROM=$at/d{1...2}" $resize
chown 0:0 "$at/new1" "$at/new2"
# shellcheck disable=SC2086
check "... also if a flag names them" says "served by 1234." $resize "--resize-from=$at/d{1...2}"

drives 0
chown 1234:1234 "$at/d1" "$at/d2"
check "root's data in folders of a user are served by root" served_by 0
chown -R 1234:1234 "$at/d1"
# shellcheck disable=SC2086
refused "drives of several users end the start" "several users" $start

drives 1234
touch "$at/certs/private.key" && chmod 600 "$at/certs/private.key"
# shellcheck disable=SC2086
refused "a key that the owner of the drives may not read ends the start" "cannot read" $start
rm -r "$at/d1" "$at/d2" && mkdir "$at/d1" "$at/d2"
check "... but root serves new drives then" served_by 0
rm "$at/certs/private.key"
without_setuid="setpriv --bounding-set -setuid"
# shellcheck disable=SC2086
check "new drives of root stay with it if it may not change its user" says "served by 0." $without_setuid $start
if grep -qE '^ *0 +0 ' /proc/self/uid_map; then check "new drives go to user 1000" served_by 1000; fi

drives 1234
# shellcheck disable=SC2086
refused "a user's drives are not served by a root that may not change its user" "--user 1234:1234" $without_setuid $start
as_user 'rm -r d1/.minio.sys d2/.minio.sys'
# shellcheck disable=SC2086
refused "... nor if that user has emptied them" "--user 1234:1234" $without_setuid $start
check "the paths of the client are no drives" says "served by 0." bash "$top/entrypoint" client cp "$at/d1" store/bucket
finish
