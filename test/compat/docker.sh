#!/bin/sh
# `docker build .` and `docker compose up` with a real engine, in a checkout like those of Git for Windows. The checkout
# has the last commit, without uncommitted changes. The test uses its own image name, project and ports.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
. packaging/common.sh
clone="$WORK/my projects/sherd"
name=sherd-test-$$

cat > "$WORK/override.yaml" << END
services:
  sherd:
    image: $name
    ports: !override ["127.0.0.1::9000", "127.0.0.1::9001"]
    healthcheck: { interval: 2s }
END
compose() { docker compose --project-name "$name" -f "$clone/compose.yaml" -f "$WORK/override.yaml" "$@"; }
inside() { compose exec -T sherd sh -ec "$1"; }
trap '{ compose down --volumes; docker rmi --no-prune "$name"; } > /dev/null 2>&1' EXIT
trap 'exit 130' INT TERM

clone_as_on_windows() {
  git clone --quiet --config core.autocrlf=true --config core.symlinks=false . "$clone" &&
    find "$clone" -name .git -prune -o -type f -exec chmod a-x {} +
}

build() {
  docker build --tag "$name" "$clone" > "$WORK/build.log" 2>&1 || { tail -n 25 "$WORK/build.log"; return 1; }
}

has_settings_of_make_image() {
  BUILT=$(docker image inspect --format '{{json .Config}}' "$name") WANTED=$(bun packaging/image/settings.ts) bun -e '
    const built = JSON.parse(process.env.BUILT);
    for (const [key, value] of Object.entries(JSON.parse(process.env.WANTED))) assert.deepEqual(built[key], value);'
}

# published PORT PATH: fetches the path from outside the container.
published() { curl --silent --show-error --fail --noproxy '*' "http://$(compose port sherd "$1")$2"; }

check "the repository is cloned with autocrlf, and without links or executable bits" clone_as_on_windows
check "docker build makes an image" build
[ "$failed" = 0 ] || { finish; exit; }
check "... with the same settings as make image" has_settings_of_make_image
check "... in which user 1000 can write to /data and /tmp" \
  docker run --rm --user 1000 --entrypoint touch "$name" /data/a /tmp/a /tmp/.mc/a

docker rmi --no-prune "$name" > /dev/null
check "docker compose up builds and starts a healthy server, without any setting" compose up --wait
check "... which stores an object" inside "mc alias set local http://localhost:9000 minioadmin minioadmin
  mc mb local/first
  mc anonymous set download local/first
  echo hello | mc pipe local/first/greeting"
check "... and publishes its console" says "<html" published 9001 /

printf 'SHERD_ROOT_USER=keeper\r\nSHERD_ROOT_PASSWORD=change-me-now\r\n' > "$clone/.env"
check "a new container starts with the credentials in .env" compose up --wait
check "... accepts them" inside "MC_HOST_store=http://keeper:change-me-now@localhost:9000 mc ls store"
check "... and still has the object" says hello published 9000 /first/greeting
finish
