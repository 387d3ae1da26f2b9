#!/bin/sh
# Each executable of a release serves with no other files than those that docs/internals/release.md names. That of this machine's
# architecture runs in an otherwise empty root, the other one under qemu. Needs root.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
needs dpkg-deb dpkg
needs qemu-aarch64 qemu-user
unshare --mount true 2> /dev/null || skip "only root can change the root"

# Debian has no C++ library for musl. This links one from the parts of its static library that the executable uses,
# with the few symbols that they expect of glibc.
link_cxx_library() { # FILE
  cat > "$WORK/glibc-only.c" <<'C'
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/random.h>
char __libc_single_threaded = 0;
unsigned long __getauxval(unsigned long type) { return getauxval(type); }
unsigned arc4random(void) { unsigned word; if (getrandom(&word, sizeof word, 0) < 0) abort(); return word; }
int _dl_find_object(void) { abort(); } /* finds handlers of exceptions, and Bun has none */
C
  wanted=$(readelf --relocs --wide "$executable" | awk '$5 ~ /^(_Z|__cxa|__once|__dynamic_cast)/ { print "-Wl,-u," $5 }')
  # shellcheck disable=SC2086
  scripts/musl-cc.sh "$arch" "$machine-linux-gnu-gcc" -shared -fPIC $wanted "$WORK/glibc-only.c" \
    "$debian"/lib/gcc/*/*/libstdc++.a "$debian"/lib/gcc/*/*/libgcc_eh.a -o "$1"
}

lay_root() {
  [ -d "$debian" ] || scripts/unpack-debs.sh "$arch" "${debian%/files}" "libstdc++-$(gcc -dumpversion)-dev" || return
  mkdir -p "$root/lib" "$root/proc" "$root/dev" "$root/data" && ln -s lib "$root/lib64" && cp "$executable" "$root/sherd" || return
  mknod "$root/dev/null" c 1 3 || return
  case $target in
    *-musl)
      cp ".tools/musl-$arch/files/lib/$machine-linux-musl/libc.so" "$root/lib/ld-musl-$machine.so.1" &&
        link_cxx_library "$root/lib/libstdc++.so.6"
      ;;
    *) (cd "$debian/lib/$machine-linux-gnu" && cp ld-linux-* libc.so.6 libdl.so.2 libm.so.6 libpthread.so.0 "$root/lib") ;;
  esac
}

serve() {
  set -- server --json --address 127.0.0.1:0 --console-address 127.0.0.1:0
  if [ "$machine" != "$(uname -m)" ]; then exec "qemu-$machine" -L "$root" "$root/sherd" "$@" "$root/data/d{1...4}"; fi
  exec unshare --mount --mount-proc="$root/proc" chroot "$root" /sherd "$@" '/data/d{1...4}'
}

starts() {
  : > "$root.log"
  serve >> "$root.log" 2>&1 &
  server=$!
  until grep -q '"event":"listening"' "$root.log"; do
    kill -0 "$server" || { cat "$root.log"; return 1; }
    sleep 0.1
  done
  address=$(sed -n 's/.*"event":"listening","address":"\([^"]*\)".*/\1/p' "$root.log")
}

s3() {
  curl -sS --fail-with-body --aws-sigv4 aws:amz:us-east-1:s3 --user minioadmin:minioadmin -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}

keeps_an_object() {
  s3 -X PUT "$address/bucket" && s3 -T "$WORK/object" "$address/bucket/" && says object s3 "$address/bucket" &&
    s3 "$address/bucket/object" | cmp - "$WORK/object"
}

ends_well() { kill "$server" && wait "$server"; }

noise "$WORK/object" 3000000
for target in amd64 amd64-musl arm64 arm64-musl; do
  arch=${target%-musl} machine=x86_64 address=
  [ "$arch" = amd64 ] || machine=aarch64
  executable=dist/sherd-linux-$target root=$WORK/$target debian=$WORK/debian-$arch/files

  check "$target is built" scripts/build.sh "$target"
  check "... and gets its libraries" lay_root
  check "... starts" starts
  check "... keeps an object" keeps_an_object
  check "... and stops in order" ends_well
done
finish
