#!/bin/sh
# fetch-bun.sh PACKAGE VERSION FILE: writes the executable of the npm package @oven/PACKAGE to FILE, if the package has the
# hash that bun.sha512 gives. The package of one platform holds the executable itself; "bun" would run an install script.
set -eu
sums=$(cd "$(dirname "$0")" && pwd)/bun.sha512
package=@oven/$1@$2 archive=oven-$1-$2.tgz out=$3

mkdir -p "$(dirname "$out")"
work=$(mktemp -d "$out.XXXXXX")
trap 'rm -rf "$work"' EXIT

echo "fetching $package" >&2
(cd "$work" && npm pack --silent --ignore-scripts "$package" > /dev/null)

if ! grep -qxF "$(cd "$work" && sha512sum "$archive")" "$sums"; then
  echo "fetch-bun: $package does not have the hash that scripts/bun.sha512 gives, and is not used" >&2
  exit 1
fi
tar -C "$work" -xzf "$work/$archive" package/bin/bun
mv "$work/package/bin/bun" "$out"
