#!/bin/sh
# An image of sherd for Docker, Podman and Kubernetes, made without a registry, a daemon or root: files of a few Debian packages,
# the executable, and JSON. The same packages and executable give the same bytes.
#   build.sh ARCH     amd64 or arm64, whichever this machine is: dist/sherd-linux-ARCH becomes dist/sherd-VERSION-image-ARCH.tar
# `docker load`, `podman load` and `skopeo copy oci-archive:FILE …` read that file. Beside it, a file .spdx.json says what it contains.
# Needs apt-get, dpkg-deb, readelf, GNU tar and gzip, on Debian or a relative of it. The packages come from this machine's
# apt sources.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
. packaging/common.sh
arch=$1
out=dist/sherd-$version-image-$arch.tar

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
packages=$work/debs/files base=$work/base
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
take_libraries_of "dist/sherd-linux-$arch"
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
app=$work/app
mkdir -p "$app/data" "$app/opt/bin" "$app/usr/bin" "$app/usr/local/bin" "$app/usr/share/doc/sherd"
cp "dist/sherd-linux-$arch" "$app/usr/bin/sherd"
ln -s sherd "$app/usr/bin/minio"
ln -s sherd "$app/usr/bin/mc"
ln -s sherd "$app/usr/bin/mcli"
cp "$here/mc.sh" "$app/usr/local/bin/mc"
ln -s mc "$app/usr/local/bin/mcli"
cp "$here/silo.sh" "$app/usr/bin/silo"
ln -s /usr/bin/sherd "$app/opt/bin/minio"
cp "$here/docker-entrypoint.sh" "$here/docker-healthcheck.sh" "$here/docker-initdb.sh" "$app/usr/bin/"
cp LICENSE "$app/usr/share/doc/sherd/"
bun packaging/contents.ts licences > "$app/usr/share/doc/sherd/licences"
bun packaging/contents.ts spdx "$arch" "$controls" > "${out%.tar}.spdx.json"
cp "${out%.tar}.spdx.json" "$app/usr/share/doc/sherd/sherd.spdx.json"

# --- Layers, configuration, manifest and index.
blobs=$work/image/blobs/sha256
mkdir -p "$blobs"
blob() { # FILE: moves it among the blobs; sets sum and size
  sum=$(sha256sum "$1" | cut -d ' ' -f 1) size=$(stat -c %s "$1")
  mv "$1" "$blobs/$sum"
}
layer() { # FOLDER: sets diff, the digest before compression, and sum and size
  chmod -R u=rwX,go=rX "$1"
  [ ! -d "$1/tmp" ] || chmod 1777 "$1/tmp" "$1/tmp/.mc"
  # New volumes take the owner of /data.
  tar -C "$1" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --exclude=./data -cf "$work/layer" .
  [ ! -d "$1/data" ] || tar -C "$1" --mtime="@$SOURCE_DATE_EPOCH" --owner=1000 --group=1000 --numeric-owner -rf "$work/layer" ./data
  diff=$(sha256sum "$work/layer" | cut -d ' ' -f 1)
  gzip -n "-$GZIP_LEVEL" "$work/layer"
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
"SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt","MC_CONFIG_DIR=/tmp/.mc","MINIO_CONFIG_ENV_FILE=config.env",
"SHERD_INIT_PROGRAM=/usr/bin/docker-initdb.sh",
"MINIO_ROOT_USER_FILE=access_key","MINIO_ROOT_PASSWORD_FILE=secret_key",
"MINIO_ACCESS_KEY_FILE=access_key","MINIO_SECRET_KEY_FILE=secret_key","MINIO_KMS_SECRET_KEY_FILE=kms_master_key"],
"Entrypoint":["/usr/bin/docker-entrypoint.sh"],"Cmd":["server","/data"],"Volumes":{"/data":{}},
"ExposedPorts":{"9000/tcp":{},"9001/tcp":{}},"StopSignal":"SIGTERM",
"Healthcheck":{"Test":["CMD","/usr/bin/docker-healthcheck.sh","--if-server"],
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
tar -C "$work/image" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf "$out" .
echo "$out: sherd:$version for $arch, sha256:$sum"
