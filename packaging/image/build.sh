#!/bin/sh
# An image of sherd for Docker, Podman and Kubernetes, made without a registry, a daemon or root: files of a few Debian packages,
# the executable, and JSON. The same packages and executable give the same bytes.
#   build.sh ARCH     amd64 or arm64, whichever this machine is: dist/sherd-linux-ARCH becomes dist/sherd-VERSION-image-ARCH.tar
# `docker load`, `podman load` and `skopeo copy oci-archive:FILE …` read that file.
# Needs apt-get, dpkg-deb, GNU tar and gzip, on Debian or a relative of it. The packages come from this machine's apt
# sources.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
arch=$1
version=$(sed -n 's/.*VERSION = "\(.*\)".*/\1/p' "$root/src/config/version.ts")
out=dist/sherd-$version-image-$arch.tar
: "${SOURCE_DATE_EPOCH:=$(git -C "$root" log -1 --format=%ct)}"
export SOURCE_DATE_EPOCH

# Health checks, entry points and `exec` sessions written for MinIO's image need a shell and these tools.
PACKAGES="base-files bash busybox-static ca-certificates coreutils libc6 libtinfo6"
APPLETS="cat chmod chown cp cut date df du env false find grep head id ls mkdir mv nc ps rm sed sleep sort stat tail test timeout touch
  tr true wc wget"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"

# --- Packages of that architecture are unpacked, not installed. apt's lists of this machine stay as they are.
mkdir -p "$work/apt/lists/partial" "$work/debs" "$work/controls"
: > "$work/apt/status"
apt="apt-get -qq -o APT::Architecture=$arch -o APT::Architectures=$arch -o Dir::State=$work/apt -o Dir::State::status=$work/apt/status
  -o Dir::Cache=$work/apt -o APT::Sandbox::User= -o Debug::NoLocking=1"
# Options and names are split into words on purpose.
# shellcheck disable=SC2086
$apt update && (cd "$work/debs" && $apt download $PACKAGES)
for deb in "$work"/debs/*.deb; do
  dpkg-deb -x "$deb" "$work/packages"
  dpkg-deb -f "$deb" > "$work/controls/$(dpkg-deb -f "$deb" Package)"
done

# --- The base: chosen files of them.
case $arch in
  amd64) triplet=x86_64-linux-gnu loader=lib64/ld-linux-x86-64.so.2 ;;
  arm64) triplet=aarch64-linux-gnu loader=lib/ld-linux-aarch64.so.1 ;;
esac
packages=$work/packages base=$work/base
mkdir -p "$base/usr/bin" "$base/usr/sbin" "$base/usr/lib/$triplet" "$base/usr/lib64" "$base/usr/share/doc" "$base/etc/ssl/certs" \
  "$base/var/lib/dpkg" "$base/dev" "$base/proc" "$base/root" "$base/run" "$base/sys" "$base/tmp"
for folder in bin sbin lib lib64; do ln -s "usr/$folder" "$base/$folder"; done
for library in libc.so.6 libdl.so.2 libm.so.6 libpthread.so.0 libresolv.so.2 librt.so.1 libtinfo.so.6; do
  cp -L "$packages/lib/$triplet/$library" "$base/usr/lib/$triplet/"
done
cp -L "$packages/lib/$triplet/$(basename "$loader")" "$base/usr/$loader"
cp "$packages/bin/bash" "$packages/bin/busybox" "$base/usr/bin/"
ln -s bash "$base/usr/bin/sh"
for applet in $APPLETS; do ln -s busybox "$base/usr/bin/$applet"; done
cp "$packages/usr/sbin/chroot" "$base/usr/sbin/" # busybox's has no --userspec
cat "$packages"/usr/share/ca-certificates/mozilla/*.crt > "$base/etc/ssl/certs/ca-certificates.crt"
cp "$packages/usr/lib/os-release" "$base/etc/os-release"
# User 1000 has no passwd entry, so that its home is / as in MinIO's image, and certificates are looked for in
# /.minio/certs.
printf 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n' > "$base/etc/passwd"
printf 'root:x:0:\nnogroup:x:65534:\n' > "$base/etc/group"
echo 'hosts: files dns' > "$base/etc/nsswitch.conf"
for package in $PACKAGES; do
  mkdir -p "$base/usr/share/doc/$package"
  cp "$packages/usr/share/doc/$package/copyright" "$base/usr/share/doc/$package/"
done
cp -R "$work/controls" "$base/var/lib/dpkg/status.d" # where scanners look for packages

# --- The program, with the names that it has in MinIO's image.
app=$work/app
mkdir -p "$app/data" "$app/opt/bin" "$app/usr/bin" "$app/usr/share/doc/sherd"
cp "$root/dist/sherd-linux-$arch" "$app/usr/bin/sherd"
ln -s sherd "$app/usr/bin/minio"
ln -s /usr/bin/sherd "$app/opt/bin/minio"
cp "$here/docker-entrypoint.sh" "$here/mc" "$here/curl" "$app/usr/bin/"
cp "$root/LICENSE" "$app/usr/share/doc/sherd/"
bun "$root/packaging/contents.ts" licences > "$app/usr/share/doc/sherd/licences"
bun "$root/packaging/contents.ts" spdx "$arch" "$work/controls" > "$app/usr/share/doc/sherd/sherd.spdx.json"

# --- Layers, configuration, manifest and index.
blobs=$work/image/blobs/sha256
mkdir -p "$blobs"
blob() { # FILE: moves it among the blobs; sets sum and size
  sum=$(sha256sum "$1" | cut -d ' ' -f 1) size=$(stat -c %s "$1")
  mv "$1" "$blobs/$sum"
}
layer() { # FOLDER: sets diff, the digest before compression, and sum and size
  chmod -R u=rwX,go=rX "$1"
  [ ! -d "$1/tmp" ] || chmod 1777 "$1/tmp"
  # New volumes take the owner of /data.
  tar -C "$1" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --exclude=./data -cf "$work/layer" .
  [ ! -d "$1/data" ] || tar -C "$1" --mtime="@$SOURCE_DATE_EPOCH" --owner=1000 --group=1000 --numeric-owner -rf "$work/layer" ./data
  diff=$(sha256sum "$work/layer" | cut -d ' ' -f 1)
  gzip -n "$work/layer"
  blob "$work/layer.gz"
}
media=application/vnd.oci.image
layer "$base"
base_diff=$diff base_sum=$sum base_layer="{\"mediaType\":\"$media.layer.v1.tar+gzip\",\"digest\":\"sha256:$sum\",\"size\":$size}"
layer "$app"
app_diff=$diff app_sum=$sum app_layer="{\"mediaType\":\"$media.layer.v1.tar+gzip\",\"digest\":\"sha256:$sum\",\"size\":$size}"

created=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)
# The names of secrets are those of MinIO's image: Docker's secrets are found without a setting.
cat > "$work/config" <<JSON
{"architecture":"$arch","os":"linux","created":"$created",
"config":{"Env":["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
"SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt","MINIO_CONFIG_ENV_FILE=config.env",
"MINIO_ROOT_USER_FILE=access_key","MINIO_ROOT_PASSWORD_FILE=secret_key",
"MINIO_ACCESS_KEY_FILE=access_key","MINIO_SECRET_KEY_FILE=secret_key","MINIO_KMS_SECRET_KEY_FILE=kms_master_key"],
"Entrypoint":["/usr/bin/docker-entrypoint.sh"],"Cmd":["server","/data"],"Volumes":{"/data":{}},
"ExposedPorts":{"9000/tcp":{},"9001/tcp":{}},"StopSignal":"SIGTERM",
"Healthcheck":{"Test":["CMD","/usr/bin/mc","ready","local"],
"Interval":30000000000,"Timeout":5000000000,"StartPeriod":60000000000,"Retries":3},
"Labels":{"org.opencontainers.image.title":"sherd","org.opencontainers.image.version":"$version",
"org.opencontainers.image.licenses":"Apache-2.0"}},
"rootfs":{"type":"layers","diff_ids":["sha256:$base_diff","sha256:$app_diff"]},
"history":[{"created":"$created","created_by":"Debian packages"},{"created":"$created","created_by":"sherd $version"}]}
JSON
blob "$work/config"
config_sum=$sum
cat > "$work/manifest" <<JSON
{"schemaVersion":2,"mediaType":"$media.manifest.v1+json",
"config":{"mediaType":"$media.config.v1+json","digest":"sha256:$sum","size":$size},
"layers":[$base_layer,$app_layer]}
JSON
blob "$work/manifest"
echo '{"imageLayoutVersion":"1.0.0"}' > "$work/image/oci-layout"
cat > "$work/image/index.json" <<JSON
{"schemaVersion":2,"mediaType":"$media.index.v1+json","manifests":[{"mediaType":"$media.manifest.v1+json",
"digest":"sha256:$sum","size":$size,"platform":{"architecture":"$arch","os":"linux"},
"annotations":{"org.opencontainers.image.ref.name":"sherd:$version","io.containerd.image.name":"localhost/sherd:$version"}}]}
JSON
# For `docker load` of engines that know only Docker's own layout.
cat > "$work/image/manifest.json" <<JSON
[{"Config":"blobs/sha256/$config_sum","RepoTags":["sherd:$version"],
"Layers":["blobs/sha256/$base_sum","blobs/sha256/$app_sum"]}]
JSON
tar -C "$work/image" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf "$root/$out" .
echo "$out: sherd:$version for $arch, sha256:$sum"
