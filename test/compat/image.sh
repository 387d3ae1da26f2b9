#!/bin/sh
# The container image as people start MinIO's: by its own command, by MinIO's chart and operator, and as Bitnami's. SHORT=1 leaves
# out what is rarer. Needs podman; as root on Debian it installs it.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
fixtures=test/fixtures/takeover
needs dpkg-deb dpkg
needs podman podman runc
arch=$(dpkg --print-architecture)
version=$(sed -n 's/.*VERSION = "\(.*\)".*/\1/p' src/config/version.ts)
image=sherd:$version file=dist/sherd-$version-image-$arch.tar

# Storage and state of the engine are the test's own. Debian's crun refuses hosts with both kinds of cgroups; runc does not.
runtime=crun
if command -v runc > /dev/null; then runtime=runc; fi
driver=overlay
if [ "$(stat -f -c %T "$WORK")" = overlayfs ]; then driver=vfs; fi # a sandbox
engine() {
  podman --storage-driver "$driver" --root "$WORK/engine" --runroot "$WORK/engine-run" --runtime "$runtime" --cgroup-manager cgroupfs "$@"
}
trap 'engine rm -fa -t 0 > /dev/null 2>&1; engine rmi -fa > /dev/null 2>&1' EXIT

# Engines set limits that a machine may not allow. They are split into words.
limits="--ulimit nofile=$(ulimit -Hn):$(ulimit -Hn) --ulimit nproc=4096:4096"

# launch NAME ARGUMENTS…: a container with no network but its own loopback, or that of the container in $neighbour.
neighbour=
launch() {
  name=$1
  shift
  # shellcheck disable=SC2086
  engine run -d --name "$name" --network "${neighbour:-none}" $limits \
    -e MINIO_ROOT_USER=admin -e MINIO_ROOT_PASSWORD=image-test-secret "$@"
}

# start NAME ARGUMENTS…: launches it and waits until it serves.
start() {
  launch "$@" && until_ready "$1"
}

until_ready() {
  while :; do
    engine exec "$1" mc ready local
    # 1 says that the server is not ready yet, anything else that the container has ended.
    case $? in 0) return ;; 1) sleep 0.2 ;; *) engine logs "$1"; return 1 ;; esac
  done
}

# served_by NAME UID: who the server runs as.
served_by() {
  uid=$(engine exec "$1" sh -c 'while read -r key uid rest; do [ "$key" != Uid: ] || echo "$uid"; done < /proc/1/status')
  [ "$uid" = "$2" ] || { echo "the server is user $uid, not $2"; return 1; }
}

# has_bucket NAME BUCKET [PORT]: everybody may list it.
has_bucket() {
  says "<Name>$2</Name>" engine exec "$1" curl -f "http://127.0.0.1:${3:-9000}/$2/?list-type=2"
}

ends_well() {
  engine stop -t 60 "$1" && says 0 engine inspect -f '{{.State.ExitCode}}' "$1"
}

# drives_of SET OWNER: MinIO's drives in a fresh folder, which belongs to that user with all below.
drives_of() {
  rm -rf "$WORK/$1" && mkdir "$WORK/$1" && tar -xzf "$fixtures/$1.tar.gz" -C "$WORK/$1" --no-same-owner && chown -R "$2" "$WORK/$1"
}

# has_private_bucket NAME BUCKET: an anonymous request gets 403, not 404.
has_private_bucket() {
  says "403" engine exec "$1" sh -c "wget -O - http://127.0.0.1:9000/$2/ 2>&1; true"
}

check "the image is built" make image
check "... and can be loaded" engine load -i "$file"

# 125 and 126 are the engine's own failures, such as a sandbox that forbids containers.
# shellcheck disable=SC2086
{ engine run -d --name probe --network none $limits --entrypoint /bin/sleep "$image" 60 && engine exec probe true; } > "$WORK/probe.log" 2>&1
case $? in 125 | 126) skip "containers do not run here: $(tail -n 1 "$WORK/probe.log")" ;; esac

check "a new volume is served" start new -v new:/data -e SHERD_BUCKETS=first:download "$image"
check "... by user 1000" served_by new 1000
check "... with the bucket that was asked for" has_bucket new first
check "... and answers a health check by curl" engine exec new curl -f http://localhost:9000/minio/health/live
check "... and one by bash" engine exec new timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000'
check "the container stops in order" ends_well new
check "... and starts again" engine start new
check "... until it serves" until_ready new
check "... its bucket" has_bucket new first

drives_of single 0:0
check "a volume of MinIO's image, which runs as root, is served" start root -v "$WORK/single/d1:/data" "$image" minio server /data
check "... by root" served_by root 0
check "... with its buckets" has_private_bucket root plain
engine rm -f -t 60 root > /dev/null

# Arguments, security context and mounts of MinIO's chart for one pod.
check "MinIO's chart starts it" start chart --user 1000:1000 --read-only --cap-drop all --tmpfs /tmp -v chart:/data \
  --entrypoint /bin/sh "$image" -ce \
  "/usr/bin/docker-entrypoint.sh minio server /data -S /etc/minio/certs/ --address :9000 --console-address :9001"
check "... and stops it in order" ends_well chart

if [ "${SHORT:-0}" = 1 ]; then finish; exit; fi

cp "$file" "$WORK/first.tar"
check "building it again gives the same bytes" sh -c 'make image && cmp "$1" "$2"' sh "$WORK/first.tar" "$file"

drives_of set4 1234:1234
check "drives of another user are served" start other -v "$WORK/set4:/mnt" "$image" server '/mnt/d{1...4}'
check "... by that user" served_by other 1234
check "... with their buckets" has_private_bucket other plain
rm -rf "$WORK/set4/d4" && mkdir "$WORK/set4/d4"
check "an empty drive in the place of one that failed" engine restart -t 60 other
check "... is served, too" until_ready other
check "... by the same user" served_by other 1234
engine rm -f -t 60 other > /dev/null
# shellcheck disable=SC2086
check "a command works on the drives" engine run --rm --network none $limits -v "$WORK/set4:/mnt" "$image" heal '/mnt/d{1...4}'
check "... and leaves nothing of root's there" sh -c '! find "$1" -user 0 | grep .' sh "$WORK/set4/d1"

mkdir "$WORK/operator"
echo 'export MINIO_ARGS="/export{0...3}"
export MINIO_ROOT_USER="operator"
export MINIO_ROOT_PASSWORD="operator-secret"' > "$WORK/operator/config.env"
check "MinIO's operator starts it" start operator --user 1000:1000 -v "$WORK/operator:/tmp/minio" \
  -v e0:/export0 -v e1:/export1 -v e2:/export2 -v e3:/export3 -e MINIO_CONFIG_ENV_FILE=/tmp/minio/config.env \
  "$image" server --certs-dir /tmp/certs --console-address :9443

check "Bitnami's variables start it" start bitnami --user 1001 -v bitnami:/bitnami/minio/data -e MINIO_API_PORT_NUMBER=9100 \
  -e MINIO_DEFAULT_BUCKETS=one:download "$image"
check "... with the bucket that they name" has_bucket bitnami one 9100

nodes=127.0.0.1:9101,127.0.0.1:9102
check "... and several nodes" launch node1 --user 1001 -v node1:/bitnami/minio/data -e MINIO_API_PORT_NUMBER=9101 \
  -e MINIO_DISTRIBUTED_MODE_ENABLED=yes -e "MINIO_DISTRIBUTED_NODES=$nodes" "$image"
neighbour=container:node1
check "... which wait for each other" start node2 --user 1001 -v node2:/bitnami/minio/data -e MINIO_API_PORT_NUMBER=9102 \
  -e MINIO_DISTRIBUTED_MODE_ENABLED=yes -e "MINIO_DISTRIBUTED_NODES=$nodes" -e MINIO_DEFAULT_BUCKETS=one:download "$image"
neighbour=
check "... and are one store" has_bucket node1 one 9101

mkdir "$WORK/secrets" "$WORK/certs"
echo admin > "$WORK/secrets/access_key"
echo secret-of-a-file > "$WORK/secrets/secret_key"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=DNS:localhost \
  -keyout "$WORK/certs/private.key" -out "$WORK/certs/public.crt" 2> /dev/null
chmod 600 "$WORK/certs/private.key"
check "two empty drives, secrets and certificates in MinIO's places" start tls -v t1:/data1 -v t2:/data2 -e 'MINIO_VOLUMES=/data{1...2}' \
  -v "$WORK/secrets:/run/secrets" -v "$WORK/certs:/root/.minio/certs" "$image" server
check "... are served by root, who alone may read the key" served_by tls 0
check "... over TLS" engine exec tls curl -fk https://localhost:9000/minio/health/live

check "what the image lacks of mc is said" says "only 'mc ready'" engine exec bitnami sh -c 'mc ls 2>&1; true'
finish
