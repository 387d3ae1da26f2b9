#!/bin/sh
# Lays out the files of the container image. Both the Dockerfile and build.sh turn these files into layers.
#   files.sh ARCH FOLDER    makes FOLDER/base from Debian's packages, and FOLDER/app from dist/sherd-linux-ARCH-dynamic
# Needs apt-get, dpkg-deb and readelf, on Debian or a derivative. The packages come from this machine's apt sources.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
. packaging/common.sh
arch=$1 base=$2/base app=$2/app
# The image needs glibc for bash and curl anyway, so the static executable would only add a second copy.
target=$arch-dynamic

if ! command -v apt-get > /dev/null; then
  echo "image: this build needs Debian or a derivative. On other systems, run: docker build -t sherd:$version ." >&2
  exit 1
fi

# Health checks, set-up scripts and `exec` sessions written for the images of MinIO and its client need these tools.
PACKAGES="base-files bash busybox-static ca-certificates curl util-linux"
PROGRAMS="bash busybox curl setpriv"
APPLETS="awk base64 basename cat chmod chown cp cut date df dirname du echo env expr false find grep gunzip gzip head hostname id
  ln ls md5sum mkdir mktemp mv nc printf ps rm sed seq sha256sum sleep sort stat tail tar tee test timeout touch tr true uniq wc
  wget which xargs"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"

# The names are split into words on purpose.
# shellcheck disable=SC2086
scripts/unpack-debs.sh "$arch" "$work/debs" $PACKAGES

# --- The base: chosen files of those packages.
case $arch in
  amd64) triplet=x86_64-linux-gnu loader=lib64/ld-linux-x86-64.so.2 ;;
  arm64) triplet=aarch64-linux-gnu loader=lib/ld-linux-aarch64.so.1 ;;
esac
packages=$work/debs/files
controls=$base/var/lib/dpkg/status.d # where scanners look for packages
mkdir -p "$base/usr/bin" "$base/usr/sbin" "$base/usr/lib/$triplet" "$base/usr/lib64" "$base/usr/share/doc" "$base/etc/ssl/certs" \
  "$controls" "$base/dev" "$base/proc" "$base/root" "$base/run" "$base/sys" "$base/tmp/.mc"
for folder in bin sbin lib lib64; do ln -s "usr/$folder" "$base/$folder"; done

credit() { # PACKAGE: records that the image has files of it
  mkdir -p "$base/usr/share/doc/$1"
  cp "$packages/usr/share/doc/$1/copyright" "$base/usr/share/doc/$1/"
  cp "$work/debs/controls/$1" "$controls/"
}
take() { # PATH below /usr: copies that program or library, and the libraries that it needs
  [ ! -e "$base/usr/$1" ] || return 0
  cp -L "$packages/usr/$1" "$base/usr/$1"
  credit "$(cd "$work/debs/lists" && grep -lFx -e "./$1" -e "./usr/$1" -- *)"
  take_libraries_of "$base/usr/$1"
}
take_libraries_of() { # FILE
  for library in $(LC_ALL=C readelf --dynamic "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'); do take "lib/$triplet/$library"; done
}

for program in $PROGRAMS; do take "bin/$program"; done
take_libraries_of "dist/sherd-linux-$target"
ln -s "../lib/$triplet/$(basename "$loader")" "$base/usr/$loader"
ln -s bash "$base/usr/bin/sh"
for applet in $APPLETS; do ln -s busybox "$base/usr/bin/$applet"; done

credit ca-certificates
cat "$packages"/usr/share/ca-certificates/mozilla/*.crt > "$base/etc/ssl/certs/ca-certificates.crt"
credit base-files
cp -R "$packages/usr/share/common-licenses" "$base/usr/share/"
cp "$packages/usr/lib/os-release" "$base/etc/os-release"
# User 1000 has no passwd entry, so that its home is / as in MinIO's image, and certificates are looked for in
# /.minio/certs.
printf 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n' > "$base/etc/passwd"
printf 'root:x:0:\nnogroup:x:65534:\n' > "$base/etc/group"
echo 'hosts: files dns' > "$base/etc/nsswitch.conf"
# The client keeps its aliases in /tmp/.mc, as in MinIO's image. Files for the image of MinIO's client mount them here.
ln -s ../tmp/.mc "$base/root/.mc"

# --- The program, with the names that it has in the images of MinIO and Silo.
mkdir -p "$app/data" "$app/opt/bin" "$app/usr/bin" "$app/usr/local/bin" "$app/usr/share/doc/sherd"
cp "dist/sherd-linux-$target" "$app/usr/bin/sherd"
ln -s sherd "$app/usr/bin/minio"
ln -s sherd "$app/usr/bin/mc"
ln -s sherd "$app/usr/bin/mcli"
cp "$here/mc.sh" "$app/usr/local/bin/mc"
ln -s mc "$app/usr/local/bin/mcli"
cp "$here/silo.sh" "$app/usr/bin/silo"
ln -s /usr/bin/sherd "$app/opt/bin/minio"
cp "$here/docker-entrypoint.sh" "$here/docker-healthcheck.sh" "$here/docker-initdb.sh" "$app/usr/bin/"
install -m 644 LICENSE "$app/usr/share/doc/sherd/"
bun packaging/contents.ts licences "$target" > "$app/usr/share/doc/sherd/licences"
bun packaging/contents.ts spdx "$target" "$controls" > "$app/usr/share/doc/sherd/sherd.spdx.json"

chmod -R u=rwX,go=rX "$base" "$app"
chmod 1777 "$base/tmp" "$base/tmp/.mc"
