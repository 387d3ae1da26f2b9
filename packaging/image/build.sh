#!/bin/sh
# An image of sherd for Docker, Podman and Kubernetes, made without a registry, a daemon or root: files of a few Debian packages,
# the executable, and JSON. The same packages and executable give the same bytes.
#   build.sh ARCH     amd64 or arm64, on either: dist/sherd-linux-ARCH-dynamic becomes dist/sherd-VERSION-image-ARCH.tar
# `docker load`, `podman load` and `skopeo copy oci-archive:FILE …` read that file. Beside it, a file .spdx.json says what it contains.
# files.sh defines the image's files, and the Dockerfile defines its settings. Needs GNU tar, gzip, and the tools of
# files.sh.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
. packaging/common.sh
arch=$1
out=dist/sherd-$version-image-$arch.tar

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

"$here/files.sh" "$arch" "$work"
base=$work/base app=$work/app
cp "$app/usr/share/doc/sherd/sherd.spdx.json" "${out%.tar}.spdx.json"

# --- Layers, configuration, manifest and index.
blobs=$work/image/blobs/sha256
mkdir -p "$blobs"
blob() { # FILE: moves it among the blobs; sets sum and size
  sum=$(sha256sum "$1" | cut -d ' ' -f 1) size=$(stat -c %s "$1")
  mv "$1" "$blobs/$sum"
}
layer() { # FOLDER: sets diff, the digest before compression, and sum and size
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
settings=$(bun "$here/settings.ts")
cat > "$work/config" <<JSON
{"architecture":"$arch","os":"linux","created":"$created",
"config":$settings,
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
"annotations":{"org.opencontainers.image.ref.name":"sherd:$version","io.containerd.image.name":"$image_name"}}]}
JSON
# For `docker load` of engines that know only Docker's own layout.
cat > "$work/image/manifest.json" <<JSON
[{"Config":"blobs/sha256/$config_sum","RepoTags":["sherd:$version"],
"Layers":["blobs/sha256/$base_sum","blobs/sha256/$app_sum"]}]
JSON
tar -C "$work/image" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf "$out" .
echo "$out: sherd:$version for $arch, sha256:$sum"
