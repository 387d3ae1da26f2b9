#!/usr/bin/env bash
# Site replication through the real mc: add, info, status, update, resync, rm, and the refusal of a real MinIO.
# Then a pair of real MinIO sites is taken over, one at a time, and joined again.
# It needs mc and minio on the PATH, or in MC and MINIO. SHERD_BIN names an executable to test instead of the sources.
set -euo pipefail
repo=$(cd "$(dirname "$0")/../.." && pwd)
MC=${MC:-mc} MINIO=${MINIO:-minio}
for tool in "$MC" "$MINIO"; do command -v "$tool" >/dev/null || { echo "sites: $tool is missing" >&2 && exit 1; }; done
if [ -n "${SHERD_BIN:-}" ]; then sherd=("$SHERD_BIN"); else sherd=("$repo/.tools/bin/bun" "$repo/src/main.ts"); fi
work=$(mktemp -d)
declare -A ports pid_of
trap 'kill -CONT "${pid_of[@]}"; kill "${pid_of[@]}"; wait; rm -rf "$work"' EXIT

mc() { command "$MC" --config-dir "$work/mc" --no-color "$@"; }

# The site "two" has TLS, with a certificate of its own that the others must trust.
mkdir -p "$work"/{one,two,old,far}/certs/CAs "$work/mc/certs/CAs"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=two \
  -addext subjectAltName=IP:127.0.0.1 -keyout "$work/two/certs/private.key" -out "$work/two/certs/public.crt" 2>/dev/null
for trusting in one two mc; do cp "$work/two/certs/public.crt" "$work/$trusting/certs/CAs/"; done

# start NAME SCHEME COMMAND...: a server and its alias. A name keeps its drives and its port.
# The pair "old" and "far" has one name for root, because MinIO copies root's access keys with that name.
start() {
  local name=$1 scheme=$2 root=root-${1/far/old} port
  shift 2
  [ -n "${ports[$name]:-}" ] || ports[$name]=$("$repo/.tools/bin/bun" -e 'const s = Bun.serve({ port: 0, fetch: () => new Response() }); console.write(`${s.port}`); s.stop()')
  port=${ports[$name]}
  MINIO_CI_CD=1 MINIO_BROWSER=off MINIO_ROOT_USER=$root MINIO_ROOT_PASSWORD=secret-of-$name \
    "$@" server --certs-dir "$work/$name/certs" --address "127.0.0.1:$port" "$work/$name/d{1...4}" >"$work/$name.log" 2>&1 &
  pid_of[$name]=$!
  shows "successfully" mc alias set "$name" "$scheme://127.0.0.1:$port" "$root" "secret-of-$name"
}

# shows PATTERN COMMAND...: repeats the command until its output matches.
shows() {
  local pattern=$1 output
  shift
  for _ in $(seq 60); do
    output=$("$@" 2>&1) || true
    if grep -Eq -- "$pattern" <<<"$output"; then
      [ -z "${VERBOSE:-}" ] || echo "$output"
      echo "ok: ${*:1:4} shows $pattern"
      return
    fi
    sleep 0.5
  done
  echo "FAILED: $* does not show $pattern: $output" >&2
  exit 1
}

start one http "${sherd[@]}"
start two https "${sherd[@]}"
start old http "$MINIO"
shows "not enabled" mc admin replicate info one
shows "is a MinIO server" mc admin replicate add one old
shows "cannot be a site of a MinIO deployment" mc admin replicate add old one

mc mb one/photos
echo before | mc pipe one/photos/a
mc admin user add one alice alice-secret
mc admin group add one staff alice
mc admin policy attach one readwrite --group staff
shows "replicate to each other" mc admin replicate add one two
shows "replicate to each other" mc admin replicate add two one
shows "one +\|" mc admin replicate info two
shows "1/1 Buckets in sync" mc admin replicate status one
shows "1/1 Users in sync" mc admin replicate status two
shows "before" mc cat two/photos/a
mc anonymous set download two/photos
shows "download" mc anonymous get one/photos
shows "Policy" mc admin replicate status one --bucket photos
shows "Info" mc admin replicate status one --user alice

id=$(mc admin replicate info one --json | grep -o '"name":"two","deploymentID":"[^"]*' | sed 's/.*"//')
shows "was updated" mc admin replicate update one --deployment-id "$id" --bucket-bandwidth 200M
shows "200 MB" mc admin replicate info two
shows "always asynchronous" mc admin replicate update one --deployment-id "$id" --mode sync
shows "are replicated now" mc admin replicate update one --enable-ilm-expiry-replication
mc ilm rule add two/photos --expire-days 77
shows "1/1 ILM Expiry Rules in sync" mc admin replicate status one
shows "77" mc ilm rule ls one/photos
shows "resync started" mc admin replicate resync start one two
# mc shows the progress only on a terminal.
shows "Completed" timeout 20 script -qec "$MC --config-dir $work/mc admin replicate resync status one two" /dev/null </dev/null
shows "canceled" mc admin replicate resync cancel one two

mc mb two/gone
echo x | mc pipe two/gone/x
shows "2/2 Buckets in sync" mc admin replicate status one
mc rb --force one/gone
shows "1/1 Buckets in sync" mc admin replicate status two

kill -STOP "${pid_of[two]}"
shows "0/1 Buckets in sync" mc admin replicate status one
kill -CONT "${pid_of[two]}"
shows "removed successfully" mc admin replicate rm one two --force
shows "not enabled" mc admin replicate info two
shows "before" mc cat two/photos/a

take_over() {
  kill "${pid_of[$1]}"
  wait "${pid_of[$1]}" || true
  start "$1" http "${sherd[@]}"
}
# as KEY SECRET SITE: lists the buckets of a site with these credentials.
as() { MC_HOST_as="http://$1:$2@127.0.0.1:${ports[$3]}" mc ls as; }

start far http "$MINIO"
mc mb old/shared
mc admin user add old leaver leaver-secret
mc admin user svcacct add old leaver --access-key leaver-key --secret-key leaver-key-secret
mc admin user svcacct add old root-old --access-key backup-key --secret-key backup-key-secret
mc admin policy attach old readwrite --user leaver
shows "successfully" mc admin replicate add old far
# MinIO counts its new target as offline for some seconds, so this usually stays in its backlog.
echo first | mc pipe old/shared/first
shows "shared" as leaver leaver-secret far
shows "site replication with far" env MINIO_ROOT_USER=root-old MINIO_ROOT_PASSWORD=secret-of-old \
  "${sherd[@]}" plan "$work/old/d{1...4}"

take_over old
echo mixed | mc pipe old/shared/mixed
for key in first mixed; do shows $key mc ls far/shared; done
echo back | mc pipe far/shared/back
mc anonymous set download far/shared
take_over far
mc admin user rm old leaver
mc mb far/later
echo later | mc pipe far/later/k

shows 'user "leaver" is removed on far' mc admin replicate add old far
shows "2/2 Buckets in sync" mc admin replicate status old
shows "later" mc cat old/later/k
shows "back" mc ls old/shared
shows "download" mc anonymous get old/shared
shows "does not exist" as leaver leaver-secret far
shows "does not exist" as leaver-key leaver-key-secret far
for site in old far; do
  shows "later" as backup-key backup-key-secret $site
  shows "not found|not exist" mc admin user svcacct info $site site-replicator-0
done
! grep -E "secret-of|ERROR" "$work"/{one,two,old,far}.log
