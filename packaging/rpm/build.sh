#!/bin/sh
# An RPM. The same sources and executable give the same bytes. Needs rpmbuild (Debian: rpm).
#   build.sh ARCH     amd64 or arm64: dist/sherd-linux-ARCH-dynamic becomes dist/sherd-VERSION.MACHINE.rpm
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
. packaging/common.sh
arch=$1
case $arch in
  amd64) machine=x86_64 ;;
  arm64) machine=aarch64 ;;
esac
out=dist/sherd-$version.$machine.rpm
command -v rpmbuild > /dev/null || { echo "rpm: needs rpmbuild (Debian: rpm)" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
packaging/service/files.sh "$arch" "$work/tree" usr/lib/systemd/system usr/share/zsh/site-functions
install -D -m 644 LICENSE "$work/tree/usr/share/licenses/sherd/LICENSE"

# rpmbuild would create a database in the home directory. Systems in FIPS mode refuse files with weaker digests than SHA-256 (8).
rpmbuild --quiet -bb --target "$machine-linux" --dbpath "$work/database" --define "_topdir $work" \
  --define "sherd_version $package_version" --define "sherd_glibc $OLDEST_GLIBC" --define "sherd_tree $work/tree" \
  --define "_binary_payload w$GZIP_LEVEL.gzdio" --define "_binary_filedigest_algorithm 8" \
  --define "_buildhost sherd.invalid" --define "use_source_date_epoch_as_buildtime 1" --define "clamp_mtime_to_source_date_epoch 1" \
  "$here/sherd.spec"
mv "$work/RPMS/$machine"/*.rpm "$out"
echo "$out"
