#!/bin/sh
# A container registry stores images and collects garbage. skopeo checks the digest of every blob that it pulls.
# See common.sh for the commands.
. "$(dirname "$0")/common.sh"
address=127.0.0.1:$SPARE_PORT

start_registry() {
  docker-registry serve config.yml &
  registry=$!
  trap 'kill $registry; wait' EXIT
  curl --silent --retry 60 --retry-delay 1 --retry-connrefused "http://$address/"
}

case $1 in
  setup)
    cat > config.yml << EOF
version: 0.1
log: { level: error, accesslog: { disabled: true } }
http: { addr: "$address", secret: secret }
storage:
  s3: { region: us-east-1, regionendpoint: "$ENDPOINT", bucket: "$BUCKET" }
  delete: { enabled: true }
EOF
    ;;
  write)
    start_registry
    make_files files
    tar -cf layer.tar files
    skopeo copy --dest-tls-verify=false --digestfile "$next.digest" tarball:layer.tar "docker://$address/image:$next"
    acknowledge
    docker-registry garbage-collect --delete-untagged config.yml
    ;;
  verify)
    start_registry
    rm -rf pulled
    skopeo copy --src-tls-verify=false --digestfile pulled.digest "docker://$address/image:$acknowledged" dir:pulled
    cmp "$acknowledged.digest" pulled.digest
    ;;
esac
