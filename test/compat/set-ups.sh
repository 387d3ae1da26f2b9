# Sourced by image.sh: set-ups in the shapes that projects have for MinIO, with nothing changed but the image.

# ends_with NAME CODE: the container ends by itself, with that exit code.
ends_with() {
  until [ -s "$WORK/$1.status" ]; do sleep 0.1; done
  [ "$(cat "$WORK/$1.status")" = "$2" ] || { cat "$WORK/$1.status" "$WORK/$1.log"; return 1; }
}

# logs NAME TEXT: waits until the container has printed it.
logs() {
  until grep -qsF "$2" "$WORK/$1.log"; do
    if [ -s "$WORK/$1.status" ]; then grep -F "$2" "$WORK/$1.log" || { cat "$WORK/$1.log"; return 1; }; fi
    sleep 0.1
  done
}

# scripts NAME [FILE TEXT]…: the argument of -v for a folder of set-up scripts.
scripts() {
  folder=$WORK/scripts-$1
  mkdir "$folder"
  shift
  while [ $# -gt 0 ]; do printf '%s\n' "$2" > "$folder/$1" && shift 2; done
  echo "$folder:/docker-entrypoint-initdb.d"
}

# composed NAME: starts the service of the compose file, always on the same volumes.
composed() {
  SHERD_ROOT_USER=admin SHERD_ROOT_PASSWORD=image-test-secret APP_SECRET='app secret:$1' \
    bun test/compat/compose-service.ts packaging/compose/compose.yaml "$WORK/composed" > "$WORK/arguments" || return
  set -- "$1"
  while IFS= read -r word; do set -- "$@" "$word"; done < "$WORK/arguments"
  start "$@"
}

as_app='mc alias set app http://localhost:9000 app "$APP_SECRET"'

short_set_ups() {
  check "the compose file starts" composed composed
  check "... with a user who may write to its bucket" inside composed "$as_app && echo a | mc pipe app/uploads/a"
  check "... and make no other" says "Denied" fails inside composed "mc mb app/other 2>&1"
  check "... and with its rule" says tmp/ inside composed "$alias && mc ilm rule export local/uploads"
  check "... and stops in order" ends_well composed

  launch gated --read-only --tmpfs /gate -v "$(volume gated /data)" -v "$(scripts gated \
    1.sh 'mc ready local; mc mb local/first; mc anonymous set download local/first; echo "waiting as $(id -u)"' \
    2.sh 'until [ -e /gate/open ]; do sleep 0.1; done; (exit 7); echo went on' \
    3.sh 'echo went on')"
  check "set-up scripts run in order, as the server's user" logs gated "waiting as 1000"
  check "... beside the server, which is process 1" served_by gated 1000
  check "... with root's rights" has_bucket gated first
  for line in docker-healthcheck.sh "timeout 1 mc ready local"; do
    check "... and $line fails until they have ended" fails inside gated "$line"
  done
  inside gated 'touch /gate/open'
  check "... and one that fails ends the container with its exit code" ends_with gated 7
  check "... before anything else runs" fails grep "went on" "$WORK/gated.log"

  check "a harness starts it on a folder that it has made, with an application's variables" start harness \
    -e MINIO_USER=admin -e MINIO_PASSWORD=image-test-secret -e MINIO_USE_SSL=false -e MINIO_HOST=minio -e MINIO_BUCKET=files \
    -e MINIO_API_STALE_UPLOADS_EXPIRY=720h --entrypoint /bin/sh -- -c \
    'folder=$(mktemp -d); mkdir "$folder/seeded"; exec minio server "$folder" 2> /tmp/errors'
  check "... finds the line that it waits for on standard error" \
    inside harness 'timeout 60 sh -c "until grep \"^API: http://\" /tmp/errors; do sleep 0.1; done"'
  check "... and the folder that it has made there as a bucket" has_private_bucket harness seeded
  check "... and stops it" ends_well harness
}

long_set_ups() {
  check "the compose file starts again on its volumes" composed again
  check "... with one rule" says 1 inside again "$alias && mc ilm rule export local/uploads | grep -o tmp/ | wc -l"
  check "... and what its user has written" says a inside again "$as_app && mc cat app/uploads/a"
  check "... and is healthy by mc" inside again "mc ready local"
  check "... and stops in order" ends_well again

  restart='curl -fsS -X POST --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H "x-amz-content-sha256: $(sha256sum < /dev/null | cut -c 1-64)" "$AWS_ENDPOINT_URL/minio/admin/v3/service?action=restart"'
  launch restarted --tmpfs /gate -v "$(volume restarted /data)" -v "$(scripts restarted \
    1.sh "echo began; $restart; until [ -e /gate/open ]; do sleep 0.1; done; exit 9")"
  check "a script restarts the server" sh -c 'until [ "$(grep -sc "^API:" "$1")" = 2 ] || [ -s "$2" ]; do sleep 0.1; done' \
    sh "$WORK/restarted.log" "$WORK/restarted.status"
  inside restarted 'touch /gate/open'
  check "... and still gives the container its exit code" ends_with restarted 9
  check "... and has run once" test "$(grep -c '^began' "$WORK/restarted.log")" = 1

  launch slow -v "$(volume slow /data)" -v "$(scripts slow 1.sh 'echo began; sleep 1000')"
  check "a script that does not end" logs slow began
  check "... does not keep the container from stopping" ends_well slow

  closed=$(scripts closed 1.sh true)
  chmod 700 "${closed%:*}"
  launch closed -v "$(volume closed /data)" -v "$closed"
  check "scripts that the server's user cannot read are not passed over" ends_with closed 1

  mkdir "$WORK/silo-certs" "$WORK/silo-secrets"
  echo keeper > "$WORK/silo-secrets/access_key"
  echo 'a secret:with@signs' > "$WORK/silo-secrets/secret_key"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=store \
    -keyout "$WORK/silo-certs/private.key" -out "$WORK/silo-certs/public.crt" 2> /dev/null
  check "a file for Silo's image starts it, with its folder of certificates, and scripts that need them and secrets" \
    start silo -v "$(volume silo /data)" -v "$WORK/silo-certs:/root/.silo/certs" -v "$WORK/silo-secrets:/run/secrets" \
    -v "$(scripts silo 1.sh 'mcli mb local/site; mcli cp /docker-entrypoint-initdb.d/seed.txt local/site; mcli anonymous set download local/site' \
      seed.txt seeded)" -- silo server /data --address :9100
  check "... over TLS" says seeded inside silo "curl -fk https://127.0.0.1:9100/site/seed.txt"
  for line in "silo healthcheck ready" "silo healthcheck cluster" "mcli ready local"; do
    check "... and healthy by $line" inside silo "$line"
  done
  check "... and stops it" ends_well silo

  check "a job of CI starts it on several folders of its root file system, with the old names of the credentials" start job \
    -e CI=true -e MINIO_ROOT_USER= -e MINIO_ROOT_PASSWORD= -e MINIO_ACCESS_KEY=admin -e MINIO_SECRET_KEY=image-test-secret \
    -e MINIO_DOMAIN=http://localhost:9000 -e MINIO_IDLE_TIMEOUT=1.5h --entrypoint /bin/sh -- -c \
    'mkdir -p /jobs/d1/data /jobs/d2/data; exec /opt/bin/minio --compat server --quiet /jobs/d1/data /jobs/d2/data'
  check "... and they work" inside job "$alias && mc mb local/results"
  check "... until it is stopped" ends_well job

  check "a drive behind a link into a missing mount point is refused" says "nothing is mounted at /disk" fails run unmounted \
    --entrypoint /bin/sh -- -c 'echo "/dev/sdz /disk xfs nofail" > /etc/fstab; mkdir -p /disk/store; ln -s /disk/store /store
      exec minio server /store'
  launch absent -v "$(volume absent /data)" -e SHERD_INIT_PROGRAM=/no/such/program
  check "an init program that is not there ends the container" ends_with absent 127
  check "variables that would leave root with the default credentials are refused" says "MINIO_PASSWORD is not a setting" \
    fails run unprotected -e MINIO_PASSWORD=a-long-secret --entrypoint /bin/sh -- -c \
    'unset MINIO_ROOT_USER MINIO_ROOT_PASSWORD; exec minio server /data'
}
