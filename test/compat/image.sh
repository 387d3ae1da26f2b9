#!/bin/sh
# The container image as people start MinIO's: by its own command, by MinIO's chart and operator, and as Bitnami's; and in the place
# of the image of MinIO's client. SHORT=1 leaves out what is rarer. Needs root and crun, but no engine and no cgroups.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
export GZIP_LEVEL=1
. packaging/common.sh
fixtures=test/fixtures/takeover
needs dpkg-deb dpkg
needs crun crun
file=dist/sherd-$version-image-$(dpkg --print-architecture).tar

# The containers share a network of the test's own, and end with it.
apart="unshare --mount --net --pid --kill-child --mount-proc"
if [ "${1:-}" != apart ]; then
  built image
  $apart true 2> /dev/null || skip "containers do not run here: no namespaces"
  exec $apart sh "$0" apart
fi

runtime() { crun --root "$WORK/state" --cgroup-manager=disabled "$@"; }
manifest() { bun --print "require('$WORK/image/manifest.json')[0].$1"; }

unpack() {
  mkdir "$WORK/image" "$WORK/rootfs" && tar -xf "$file" -C "$WORK/image" || return
  for layer in $(manifest 'Layers.join(" ")'); do tar -xzpf "$WORK/image/$layer" --numeric-owner -C "$WORK/rootfs" || return; done
  echo '127.0.0.1 localhost' > "$WORK/rootfs/etc/hosts" # as every engine does
  configuration=$WORK/image/$(manifest Config)
}

# volume NAME PATH: the argument of -v. As in Docker, a new volume has the owner of that path in the image.
volume() {
  if mkdir "$WORK/volume-$1" 2> /dev/null && [ -d "$WORK/rootfs$2" ]; then chown --reference "$WORK/rootfs$2" "$WORK/volume-$1"; fi
  echo "$WORK/volume-$1:$2"
}

# run NAME FLAGS… [-- COMMAND…]: as `docker run`.
run() {
  name=$1 bundle=$WORK/bundle-$1
  shift
  mkdir "$bundle" && cp -al "$WORK/rootfs" "$bundle" &&
    bun test/compat/oci-bundle.ts "$configuration" -e MINIO_ROOT_USER=admin -e MINIO_ROOT_PASSWORD=image-test-secret "$@" \
      > "$bundle/config.json" &&
    runtime run --bundle "$bundle" "$name" < /dev/null
}

# launch NAME …: runs it in the background.
launch() {
  { run "$@"; echo "$?" > "$WORK/$1.status"; } > "$WORK/$1.log" 2>&1 &
}

# start NAME …: launches it and waits until it is healthy.
start() {
  launch "$@"
  until inside "$1" docker-healthcheck.sh 2> /dev/null; do
    if [ -s "$WORK/$1.status" ]; then cat "$WORK/$1.log"; return 1; fi
    sleep 0.1
  done
}

# inside NAME LINE: as a health check of the form CMD-SHELL.
inside() { runtime exec "$1" sh -c "$2"; }

ends_well() {
  runtime kill "$1" TERM || return
  until [ -s "$WORK/$1.status" ]; do sleep 0.1; done
  [ "$(cat "$WORK/$1.status")" = 0 ] || { cat "$WORK/$1.status" "$WORK/$1.log"; return 1; }
}

fails() { ! "$@"; }

# served_by NAME UID: the server is process 1, and runs as that user. Only root has capabilities.
served_by() {
  says "$(printf 'Name:\tsherd')" inside "$1" 'cat /proc/1/status' &&
    says "$(printf 'Uid:\t%s\t%s\t%s' "$2" "$2" "$2")" inside "$1" 'cat /proc/1/status' &&
    { [ "$2" = 0 ] || says 0000000000000000 inside "$1" 'grep CapPrm /proc/1/status'; }
}

# has_bucket NAME BUCKET [PORT]: everybody may list it.
has_bucket() { says "<Name>$2</Name>" inside "$1" "curl -f 'http://127.0.0.1:${3:-9000}/$2/?list-type=2'"; }

# has_private_bucket NAME BUCKET: an anonymous request gets 403, not 404.
has_private_bucket() { says AccessDenied inside "$1" "curl -s http://127.0.0.1:9000/$2/"; }

# drives_of SET OWNER: MinIO's drives in a fresh folder, which belongs to that user with all below.
drives_of() {
  rm -rf "${WORK:?}/$1" && mkdir "$WORK/$1" && tar -xzf "$fixtures/$1.tar.gz" -C "$WORK/$1" --no-same-owner && chown -R "$2" "$WORK/$1"
}

check "the image can be unpacked" unpack
check "containerd gives it the name that Docker gives it" \
  grep -F "\"io.containerd.image.name\":\"docker.io/library/$(manifest 'RepoTags[0]')\"" "$WORK/image/index.json"
"$WORK/rootfs/usr/bin/busybox" ip link set lo up
# crun refuses a host with both kinds of cgroups, even if it is to use none.
umount -R /sys/fs/cgroup 2> /dev/null
mount -t tmpfs tmpfs /sys/fs/cgroup
# busybox is static, so only a sandbox that forbids containers fails here, and not a library that the image lacks.
run probe --entrypoint /usr/bin/busybox -- true > "$WORK/probe.log" 2>&1 ||
  skip "containers do not run here: $(tail -n 1 "$WORK/probe.log")"

check "a new volume is served, with a read-only root and no capabilities but to change the user" \
  start new --read-only --cap-drop ALL --cap-add SETUID --cap-add SETGID -v "$(volume new /data)" -e SHERD_BUCKETS=first:download
check "... by user 1000" served_by new 1000
live=localhost:9000/minio/health/live
for line in "mc ready local" "curl -f http://$live" "curl -f $live" "curl -sI http://$live | grep 200" "wget -q --spider http://$live" \
  "[ \$(curl -s -o /dev/null -w '%{http_code}' http://$live) = 200 ]" "timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000'"; do
  check "... and healthy by $line" inside new "$line"
done

alias="mc alias set local http://localhost:9000 admin image-test-secret"
check "a set-up script for the image of MinIO's client runs, as any user" run script --user 1234 --entrypoint /bin/sh -- -ec "
  /usr/bin/$alias
  sleep 0
  /usr/bin/mc mb --ignore-existing local/second
  /usr/bin/mc anonymous set download local/second
  /usr/bin/mc cp /etc/os-release local/second/
  /usr/bin/mc ls local/second | grep os-release"
check "... and has made its bucket" has_bucket new second
check "the client can be the command" says os-release run command -e MC_HOST_store=http://admin:image-test-secret@localhost:9000 \
  -- mc ls store/second
check "the container stops in order" ends_well new

check "a container without a server is healthy by the image's own check" run idle --entrypoint docker-healthcheck.sh -- --if-server
check "... but not one whose server does not answer" fails run silent --entrypoint docker-healthcheck.sh -- --if-server server

check "without capabilities, root is told which user it has to be" \
  says "--user 1000:1000" fails run powerless --cap-drop ALL -v "$(volume new /data)"
# Arguments, security context and mounts of MinIO's chart for one pod.
check "MinIO's chart starts it as that user" start chart --user 1000:1000 --read-only --cap-drop ALL --tmpfs /tmp \
  -v "$(volume new /data)" --entrypoint /bin/sh -- -ce \
  "/usr/bin/docker-entrypoint.sh minio server /data -S /etc/minio/certs/ --address :9000 --console-address :9001"
check "... with the bucket that was asked for before" has_bucket chart first
check "... and healthy by mc with an alias" inside chart "$alias && mc ready local"
check "... and stops it in order" ends_well chart

drives_of single 0:0
check "a volume of MinIO's image, which runs as root, is served without capabilities" \
  start root --cap-drop ALL -v "$WORK/single/d1:/data" -- minio server /data
check "... by root" served_by root 0
check "... with its buckets" has_private_bucket root plain
check "... until it is stopped" ends_well root

. test/compat/set-ups.sh
short_set_ups
if [ "${SHORT:-0}" = 1 ]; then finish; exit; fi
long_set_ups

check "every tool in the image is one of busybox" run tools --entrypoint /bin/bash -- -ec \
  'for tool in /usr/bin/*; do [ ! "$tool" -ef /usr/bin/busybox ] || [ ! -L "$tool" ] || busybox --list | grep -x "${tool##*/}"; done'
mkdir "$WORK/aliases"
echo '{"version":"10","aliases":{"mounted":{"url":"http://store:9000","accessKey":"a","secretKey":"b"}}}' > "$WORK/aliases/config.json"
check "aliases are found where the image of MinIO's client has them" \
  says http://store:9000 run aliases -v "$WORK/aliases:/root/.mc" --entrypoint mc -- alias list

drives_of set4 1234:1234
check "drives of another user are served" start other -v "$WORK/set4:/mnt" -- server '/mnt/d{1...4}'
check "... by that user" served_by other 1234
check "... with their buckets" has_private_bucket other plain
check "... until it is stopped" ends_well other
rm -rf "$WORK/set4/d4" && mkdir "$WORK/set4/d4"
check "an empty drive in the place of one that failed is served, too" start replaced -v "$WORK/set4:/mnt" -- server '/mnt/d{1...4}'
check "... by the same user" served_by replaced 1234
check "... until it is stopped" ends_well replaced
check "a command works on the drives" run heal -v "$WORK/set4:/mnt" -- heal '/mnt/d{1...4}'
check "... and leaves nothing of root's there" sh -c '! find "$1" -user 0 | grep .' sh "$WORK/set4/d1"

mkdir "$WORK/operator" "$WORK/export"
echo 'export MINIO_ARGS="/export/{0...3}"
export MINIO_ROOT_USER="operator"
export MINIO_ROOT_PASSWORD="operator-secret"' > "$WORK/operator/config.env"
install -d -o 1000 "$WORK/export/0" "$WORK/export/1" "$WORK/export/2" "$WORK/export/3"
check "MinIO's operator starts it" start operator --user 1000:1000 -v "$WORK/operator:/tmp/minio" -v "$WORK/export:/export" \
  -e MINIO_CONFIG_ENV_FILE=/tmp/minio/config.env -- server --certs-dir /tmp/certs --console-address :9443
check "... and stops it" ends_well operator

install -d -o 1001 "$WORK/bitnami" "$WORK/node1" "$WORK/node2"
check "Bitnami's variables start it" start bitnami --user 1001 -v "$WORK/bitnami:/bitnami/minio/data" -e MINIO_API_PORT_NUMBER=9100 \
  -e MINIO_DEFAULT_BUCKETS=one:download
check "... with the bucket that they name" has_bucket bitnami one 9100
check "... until it is stopped" ends_well bitnami

nodes=127.0.0.1:9101,127.0.0.1:9102
launch node1 --user 1001 -v "$WORK/node1:/bitnami/minio/data" -e MINIO_API_PORT_NUMBER=9101 -e MINIO_BROWSER=off \
  -e MINIO_DISTRIBUTED_MODE_ENABLED=yes -e "MINIO_DISTRIBUTED_NODES=$nodes"
check "... and several nodes, which wait for each other" start node2 --user 1001 -v "$WORK/node2:/bitnami/minio/data" \
  -e MINIO_API_PORT_NUMBER=9102 -e MINIO_BROWSER=off -e MINIO_DISTRIBUTED_MODE_ENABLED=yes -e "MINIO_DISTRIBUTED_NODES=$nodes" \
  -e MINIO_DEFAULT_BUCKETS=one:download
check "... and are one store" has_bucket node1 one 9101

mkdir "$WORK/secrets" "$WORK/certs"
echo admin > "$WORK/secrets/access_key"
echo secret-of-a-file > "$WORK/secrets/secret_key"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=DNS:localhost \
  -keyout "$WORK/certs/private.key" -out "$WORK/certs/public.crt" 2> /dev/null
chmod 600 "$WORK/certs/private.key"
check "two empty drives, secrets and certificates in MinIO's places" start tls -v "$(volume t1 /data1)" -v "$(volume t2 /data2)" \
  -e 'MINIO_VOLUMES=/data{1...2}' -v "$WORK/secrets:/run/secrets" -v "$WORK/certs:/root/.minio/certs" -- server
check "... are served by root, who alone may read the key" served_by tls 0
check "... over TLS" inside tls "curl -f --cacert /root/.minio/certs/public.crt https://$live"
check "... with a certificate that curl does not find among the public ones" says "self-signed" fails inside tls "curl https://$live"
finish
