#!/bin/sh
# Unpacks packages from this machine's apt sources, with those they depend on. It installs nothing and needs no root, and apt's
# lists of this machine stay as they are.
#   unpack-debs.sh ARCH FOLDER PACKAGE…    makes FOLDER/files, and FOLDER/controls/NAME and FOLDER/lists/NAME for each package
set -eu
arch=$1 folder=$2
shift 2

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial" "$work/archives/partial"
: > "$work/status"
apt() {
  apt-get -qq -o "APT::Architecture=$arch" -o "APT::Architectures=$arch" -o "Dir::State=$work" -o "Dir::State::status=$work/status" \
    -o "Dir::Cache=$work" -o APT::Sandbox::User= -o Debug::NoLocking=1 "$@" >&2
}
apt update
apt install --download-only --no-install-recommends "$@"

# Some releases have a file in /bin or /lib that others have below /usr.
mkdir -p "$folder/files/usr/bin" "$folder/files/usr/lib" "$folder/controls" "$folder/lists"
ln -s usr/bin usr/lib "$folder/files"
for deb in "$work"/archives/*.deb; do
  name=$(dpkg-deb --field "$deb" Package)
  dpkg-deb --field "$deb" > "$folder/controls/$name"
  dpkg-deb --fsys-tarfile "$deb" > "$work/files.tar"
  tar -xvf "$work/files.tar" --keep-directory-symlink --no-same-owner -C "$folder/files" > "$folder/lists/$name"
done
