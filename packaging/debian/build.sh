#!/bin/sh
# A Debian package. The same sources and executable give the same bytes.
#   build.sh ARCH     amd64 or arm64: dist/sherd-linux-ARCH-dynamic becomes dist/sherd_VERSION_ARCH.deb
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
. packaging/common.sh
arch=$1
authors="The sherd authors <packages@sherd.invalid>"

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
chmod 755 "$tree"
doc=$tree/usr/share/doc/sherd
packaging/service/files.sh "$arch" "$tree" lib/systemd/system usr/share/zsh/vendor-completions
install -d "$tree/usr/share/lintian/overrides" "$tree/DEBIAN"

cat > "$doc/copyright" <<'TEXT'
Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
Upstream-Name: sherd
Comment: The executable also contains Bun and JavaScript packages. The file licences.gz has their licences.

Files: *
Copyright: 2026 the sherd authors
License: Apache-2.0
 Debian has the text in /usr/share/common-licenses/Apache-2.0.
TEXT
printf 'sherd (%s) stable; urgency=medium\n\n  * NEWS.gz says what changed.\n\n -- %s  %s\n' \
  "$package_version" "$authors" "$(date -u -R -d "@$SOURCE_DATE_EPOCH")" | gzip -9n > "$doc/changelog.gz"
# The program is appended to Bun: stripping or splitting the file would destroy it.
for tag in unstripped-binary-or-object embedded-library hardening-no-pie hardening-no-relro maintainer-script-calls-systemctl non-standard-file-perm; do
  echo "sherd: $tag *"
done > "$tree/usr/share/lintian/overrides/sherd"

install -m 755 "$here/postinst" "$here/prerm" "$here/postrm" "$tree/DEBIAN/"
echo /etc/default/sherd > "$tree/DEBIAN/conffiles"
cat > "$tree/DEBIAN/control" <<CONTROL
Package: sherd
Version: $package_version
Architecture: $arch
Maintainer: $authors
Section: net
Priority: optional
Depends: adduser, libc6 (>= $OLDEST_GLIBC)
Recommends: ca-certificates
Installed-Size: $(du -k --apparent-size -s "$tree" | cut -f 1)
Description: S3-compatible object storage on MinIO's drive format
 An object store in one executable. It starts on the drives of a MinIO
 deployment, with MinIO's command line and settings, and writes the same
 format, so that MinIO can be started on the drives again.
CONTROL
(cd "$tree" && find etc lib usr -type f ! -path etc/default/sherd -print0 | sort -z | xargs -0 md5sum > DEBIAN/md5sums)
chmod -R u=rwX,go=rX "$tree"
chmod 640 "$tree/etc/default/sherd" # a password will be in it
find "$tree" -exec touch -hd "@$SOURCE_DATE_EPOCH" {} +
# xz would save a fifth of the size for ten times the work.
dpkg-deb --root-owner-group -Zgzip "-z$GZIP_LEVEL" --build "$tree" "dist/sherd_${version}_$arch.deb"
