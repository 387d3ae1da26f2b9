#!/bin/sh
# Joins the images that build.sh has made for amd64 and arm64 under one index, from which an engine picks its architecture:
# dist/sherd-VERSION-image.tar. `skopeo copy --all oci-archive:FILE docker://…` puts it into a registry.
set -eu
cd "$(dirname "$0")/../.."
. packaging/common.sh
out=dist/sherd-$version-image.tar
media=application/vnd.oci.image

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"

entry_of() { # ARCH: unpacks its blobs, and prints its entry of the index
  tar -C "$work" -xf "dist/sherd-$version-image-$1.tar" --no-same-owner ./blobs ./oci-layout ./index.json
  bun --print "const { annotations, ...entry } = require('$work/index.json').manifests[0]; JSON.stringify(entry)"
}
amd64=$(entry_of amd64)
arm64=$(entry_of arm64)

echo "{\"schemaVersion\":2,\"mediaType\":\"$media.index.v1+json\",\"manifests\":[$amd64,$arm64]}" > "$work/both"
sum=$(sha256sum "$work/both" | cut -d ' ' -f 1) size=$(stat -c %s "$work/both")
mv "$work/both" "$work/blobs/sha256/$sum"

cat > "$work/index.json" <<JSON
{"schemaVersion":2,"mediaType":"$media.index.v1+json","manifests":[{"mediaType":"$media.index.v1+json",
"digest":"sha256:$sum","size":$size,
"annotations":{"org.opencontainers.image.ref.name":"sherd:$version","io.containerd.image.name":"$image_name"}}]}
JSON
tar -C "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -cf "$out" .
echo "sha256:$sum" > "dist/sherd-$version-image.digest"
echo "$out: sherd:$version for amd64 and arm64, sha256:$sum"
