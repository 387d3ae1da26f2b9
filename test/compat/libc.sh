#!/bin/sh
# The executables of a release need only what docs/deploy/executable.md lists, and explain what a machine lacks.
# They run in read-only roots without /dev and /tmp, as a user without a name or a home. The other architecture runs
# under qemu. Needs root.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
needs dpkg-deb dpkg
needs qemu-aarch64 qemu-user
needs strace strace
needs ip iproute2
unshare --mount --net --pid --fork true 2> /dev/null || skip "only root can change the root"

arch=$(dpkg --print-architecture) machine=$(uname -m)
case $arch in
  amd64) other_arch=arm64 other_qemu=qemu-aarch64 ;;
  arm64) other_arch=amd64 other_qemu=qemu-x86_64 ;;
esac
static=dist/sherd-linux-$arch
dynamic=dist/sherd-linux-$arch-dynamic

# The builds need the network. The checks then run in namespaces, where all ports are free and nothing outlives them.
if [ "${1:-}" != --in-namespaces ]; then
  set -e
  scripts/build.sh amd64
  scripts/build.sh arm64
  scripts/unpack-debs.sh "$arch" "$WORK/musl-package" musl
  scripts/unpack-debs.sh "$other_arch" "$WORK/other-glibc" libc6
  exec unshare --mount --net --pid --kill-child --mount-proc sh test/compat/libc.sh --in-namespaces
fi
ip link set lo up
noise "$WORK/object" 3000000
unshare=$(command -v unshare)
servers=

# --- Roots

# Sets `root` to a folder that this script may fill, and `jail` to a read-only view of that folder.
new_root() { # NAME EXECUTABLE
  root=$WORK/$1 jail=$WORK/$1.jail
  mkdir -m 755 "$root" "$root/proc" "$root/data" "$jail"
  install "$2" "$root/sherd"

  mount --bind -o ro "$root" "$jail"
  mount -t proc proc "$jail/proc"
  mount -t tmpfs -o noexec,size=8g tmpfs "$jail/data"
}

# Replaces the shell with a program in the root.
enter() { exec env -i "$unshare" --root "$jail" --setuid 4711 --setgid 4711 "$@"; }

# Fills the root with a glibc that is as incompatible as possible: each library kills the process that loads it.
add_foreign_glibc() {
  mkdir "$root/lib" "$root/etc"
  ln -s lib "$root/lib64"
  echo '__attribute__((constructor)) static void crash(void) { __builtin_trap(); }' |
    gcc -shared -fPIC -nostdlib -x c - -o "$root/lib/foreign.so"

  for name in ld-linux-x86-64.so.2 ld-linux-aarch64.so.1 libc.so.6 libm.so.6 libdl.so.2 libpthread.so.0 \
    libgcc_s.so.1 libidn2.so.0 libresolv.so.2 libnss_files.so.2 libnss_dns.so.2 libnss_foreign.so.2; do
    ln -s foreign.so "$root/lib/$name"
  done
  echo /lib/foreign.so > "$root/etc/ld.so.preload"
  printf '%s: foreign\n' hosts services passwd group > "$root/etc/nsswitch.conf"
}

# --- Servers

start() { # PORT COMMAND…
  port=$1
  shift
  "$@" --json --log-size 48MiB --address "127.0.0.1:$port" --console-address 127.0.0.1:0 > "$WORK/$port.log" 2>&1 &
  servers="$servers $!"
}

# Retries a command for as long as all servers run.
eventually() {
  until "$@" > /dev/null 2>&1; do
    for server in $servers; do
      kill -0 "$server" || { tail "$WORK"/*.log; return 1; }
    done
    sleep 0.3
  done
}

stops() {
  status=0
  for server in $servers; do
    kill "$server" && wait "$server" || status=1
  done
  servers=
  return "$status"
}

s3() {
  curl -sS --fail-with-body --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user minioadmin:minioadmin \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}

is_ready() { eventually curl --fail --noproxy '*' "http://127.0.0.1:$1/minio/health/cluster"; }

has_the_object() { # PORT
  is_ready "$1" &&
    says object s3 "http://127.0.0.1:$1/bucket" &&
    s3 "http://127.0.0.1:$1/bucket/object" | cmp - "$WORK/object"
}

keeps_an_object() {
  is_ready 9000 &&
    s3 -X PUT http://127.0.0.1:9000/bucket &&
    s3 -T "$WORK/object" http://127.0.0.1:9000/bucket/ &&
    has_the_object 9000
}

# Starts a server, stores and reads an object, and stops the server.
serves() { # COMMAND…
  start 9000 "$@"
  keeps_an_object || { stops; return 1; }
  stops
}

# Runs the client under the name `mc`, with the alias `one` for HOST. A DNS server runs meanwhile.
mc_at() { # HOST ARGUMENTS…
  url=http://minioadmin:minioadmin@$1:9000
  shift
  bun test/compat/one-name-dns.ts env -i "MC_HOST_one=$url" \
    "$unshare" --root "$jail" --setuid 4711 --setgid 4711 /mc "$@"
}

has_started_twice() { [ "$(grep -c '"event":"listening"' "$WORK/9000.log")" = 2 ]; }
restarts() { mc_at 127.0.0.1 admin service restart one && eventually has_started_twice && has_the_object 9000; }

# --- The static executable

refused "ldd finds no libraries" "not a dynamic executable" env LC_ALL=C ldd "$static"
check "the bytes do not depend on the clone's path" sh -c '! grep -qF "$PWD/node_modules" "$0"' "$static"

new_root empty "$static"
for node in 0 1 2 3; do
  start "900$node" enter /sherd server http://127.0.0.1:9000/data/0 http://127.0.0.1:9001/data/1 \
    http://127.0.0.1:9002/data/2 http://127.0.0.1:9003/data/3
done
for node in 0 1 2 3; do check "node $node joins a cluster in a root with only the executable" is_ready "900$node"; done
check "... one node stores an object" keeps_an_object
check "... another node returns the object" has_the_object 9003
check "... and all nodes stop in order" stops

new_root musl "$static"
install -D "$WORK/musl-package/files/lib/$machine-linux-musl/libc.so" "$root/lib/ld-musl-$machine.so.1"
ln -s "ld-musl-$machine.so.1" "$root/lib/libc.so.6" # as in Alpine's compatibility package
check "it serves in a root with only musl" serves enter /sherd server /data

new_root foreign "$static"
add_foreign_glibc
ln -s sherd "$root/mc"
echo '127.0.0.1 listed' > "$root/etc/hosts"
printf 'nameserver 127.0.0.1\nsearch sherd.test\n' > "$root/etc/resolv.conf"

start 9000 enter /sherd server --processes 2 '/data/d{1...4}'
check "two processes serve in a root with another glibc" keeps_an_object
check "... mc finds a name in /etc/hosts" says object mc_at listed ls one/bucket
check "... and in DNS, with a search domain" says object mc_at store ls one/bucket
check "... the server restarts itself" restarts
check "... and stops in order" stops

for variable in "LD_PRELOAD=$root/lib/foreign.so" "LD_AUDIT=$root/lib/foreign.so" "LD_LIBRARY_PATH=$root/lib"; do
  check "it ignores ${variable%%=*}" says "sherd version" env "$variable" "$static" --version
done

start 9000 env LD_LIBRARY_PATH=/for-children SHERD_INIT_PROGRAM=/usr/bin/env "$static" server "$jail/data/init"
eventually grep D_LIBRARY_PATH= "$WORK/9000.log"
check "... but passes the variable to other programs" grep -x LD_LIBRARY_PATH=/for-children "$WORK/9000.log"
stops

# --- The dynamic executable, and the other architecture

new_root dynamic "$dynamic"
mkdir "$root/lib"
ln -s lib "$root/lib64"
(cd "/lib/$machine-linux-gnu" && cp ld-linux-* libc.so.6 libdl.so.2 libm.so.6 libpthread.so.0 "$root/lib")
check "the dynamic executable serves with only glibc" serves enter /sherd server '/data/d{1...4}'

other=dist/sherd-linux-$other_arch
check "$other serves under qemu" serves "$other_qemu" "$other" server "$jail/data/static{1...4}"
check "$other-dynamic serves under qemu" \
  serves "$other_qemu" -L "$WORK/other-glibc/files" "$other-dynamic" server "$jail/data/dynamic{1...4}"

# --- Unsupported machines

for file in dist/sherd-linux-amd64 dist/sherd-linux-amd64-dynamic; do
  set -- qemu-x86_64
  [ "$arch" = amd64 ] || set -- "$@" -L "$WORK/other-glibc/files"
  refused "$file explains an old CPU" "the CPU must support x86-64-v2" "$@" -cpu kvm64 "$file" --version
  check "... and accepts the oldest supported CPU" says "sherd version" "$@" -cpu Nehalem "$file" --version
done

for name in empty dynamic; do
  refused "a missing /proc is explained in the $name root" "/proc must be mounted" chroot "$WORK/$name" /sherd --version
done

set -- strace --follow-forks --output /dev/null
for file in "$static" "$static-dynamic"; do
  refused "$file explains an old kernel" "Linux 3.17" "$@" --inject memfd_create:error=ENOSYS "$file" --version
  refused "... and a seccomp filter" "security policy" "$@" --inject memfd_create:error=EPERM "$file" --version
done
refused "a forbidden mapping is explained" "security policy" "$@" --inject mmap:error=EACCES:when=3 "$static" --version

echo 'flags : fpu sse sse2 pni cx16' > "$WORK/cpuinfo"
mount --bind "$WORK/cpuinfo" /proc/cpuinfo
refused "make explains an old CPU" "the CPU must support x86-64-v2" scripts/setup.sh
mount -t tmpfs tmpfs /proc
refused "make explains a missing /proc" "/proc must be mounted" scripts/setup.sh
finish
