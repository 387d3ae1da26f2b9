#!/bin/sh
# The files of a release in dist/release, for amd64 and arm64: executables, images, packages, what they contain (SPDX), the Helm
# chart, compose files, licences, glibc's source, and their checksums. A clean checkout gives the same bytes each time.
#   KEY=FILE    a secret key of minisign, which signs the checksums. It asks for the password of the key, if there is one
set -eu
cd "$(dirname "$0")/.."
if [ -e .git ] && [ -n "$(git status --porcelain)" ]; then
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

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

archive() { # ARGUMENTS of tar
  tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -c "$@"
}

# The LGPL requires that glibc's licence and source are offered next to the executables that contain the library.
bun packaging/contents.ts licences > "$out/sherd-$version-licences.txt"
scripts/unpack-debs.sh amd64 "$work" glibc-source
archive -C "$work/files/usr/src" glibc > "$out/sherd-$version-glibc-source.tar"
glibc_version=$(sed -n 's/^Version: //p' "$work/controls/glibc-source")

for arch in amd64 arm64; do
  rm -rf "build/codec-$arch" # another compiler may have made it
  GLIBC=apt scripts/build.sh "$arch"
  if ! grep -qF "GLIBC $glibc_version)" "dist/sherd-linux-$arch"; then
    echo "release: the source of glibc has version $glibc_version, but the library for $arch has another version" >&2
    exit 1
  fi
  cp "dist/sherd-linux-$arch" "$out/sherd-$version-linux-$arch"
  bun packaging/contents.ts spdx "$arch" > "$out/sherd-$version-linux-$arch.spdx.json"

  # The names of versions that the file asks for are in it as text.
  newest=$(grep -ao 'GLIBC_2\.[0-9]*' "dist/sherd-linux-$arch-dynamic" | sort -t . -k 2n | tail -n 1)
  [ "${newest#GLIBC_2.}" -le "${OLDEST_GLIBC#2.}" ] || { echo "release: the executable for $arch needs $newest" >&2; exit 1; }

  for kind in image debian rpm; do "packaging/$kind/build.sh" "$arch"; done
done
packaging/image/index.sh
mv "dist/sherd-$version"-image* "dist/sherd_$version"_*.deb "dist/sherd-$version".*.rpm "$out"

archive -C packaging --transform "s/^chart/sherd/" chart | gzip -9n > "$out/sherd-$version.tgz"
cp packaging/compose/*.yaml "$out"

(cd "$out" && sha256sum -- * > SHA256SUMS)
if [ -n "${KEY:-}" ]; then
  minisign -S -s "$KEY" -m "$out/SHA256SUMS" -t "sherd $version"
else
  echo "release: KEY names no key, so SHA256SUMS is not signed"
fi
ls -l "$out"
