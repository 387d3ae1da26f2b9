#!/bin/sh
# The files of a release in dist/release, for amd64 and arm64: executables, images, packages, what they contain (SPDX), the Helm
# chart, compose files, and their checksums. A clean checkout gives the same bytes each time.
#   KEY=FILE    a secret key of minisign, which signs the checksums. It asks for the password of the key, if there is one
set -eu
cd "$(dirname "$0")/.."
if [ -n "$(git status --porcelain)" ]; then
  echo "release: not from a tree with changes that are not committed" >&2
  exit 1
fi
if [ -n "${KEY:-}" ] && ! command -v minisign > /dev/null; then
  echo "release: KEY needs minisign" >&2
  exit 1
fi
. packaging/common.sh
out=dist/release
rm -rf "$out"
mkdir -p "$out"

for target in amd64 arm64 amd64-musl arm64-musl; do
  rm -rf "build/codec-$target" # another compiler may have made it
  scripts/build.sh "$target"
  cp "dist/sherd-linux-$target" "$out/sherd-$version-linux-$target"
  bun packaging/contents.ts spdx "$target" > "$out/sherd-$version-linux-$target.spdx.json"
done

for arch in amd64 arm64; do
  # The names of versions that the file asks for are in it as text.
  newest=$(grep -ao 'GLIBC_2\.[0-9]*' "dist/sherd-linux-$arch" | sort -t . -k 2n | tail -n 1)
  [ "${newest#GLIBC_2.}" -le "${OLDEST_GLIBC#2.}" ] || { echo "release: the executable for $arch needs $newest" >&2; exit 1; }

  for kind in image debian rpm; do "packaging/$kind/build.sh" "$arch"; done
done
packaging/image/index.sh
mv "dist/sherd-$version"-image* "dist/sherd_$version"_*.deb "dist/sherd-$version".*.rpm "$out"

tar -C packaging --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX \
  --transform "s/^chart/sherd/" -c chart | gzip -9n > "$out/sherd-$version.tgz"
cp packaging/compose/*.yaml "$out"

(cd "$out" && sha256sum -- * > SHA256SUMS)
if [ -n "${KEY:-}" ]; then
  minisign -S -s "$KEY" -m "$out/SHA256SUMS" -t "sherd $version"
else
  echo "release: KEY names no key, so SHA256SUMS is not signed"
fi
ls -l "$out"
