#!/bin/sh
# The files that the Debian package and the RPM share.
#   files.sh ARCH TREE UNITS ZSH    puts them below TREE. UNITS and ZSH are the folders in it for units and zsh's completions
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
arch=$1 tree=$2 units=$3 zsh=$4

install -D -m 755 "dist/sherd-linux-$arch-dynamic" "$tree/usr/bin/sherd"
install -D -m 644 "$here/sherd.service" "$tree/$units/sherd.service"
install -D -m 644 "$here/default" "$tree/etc/default/sherd"

doc=$tree/usr/share/doc/sherd
install -d "$doc" "$tree/usr/share/man/man1"
bun packaging/contents.ts licences "$arch-dynamic" | gzip -9n > "$doc/licences.gz"
bun packaging/contents.ts spdx "$arch-dynamic" > "$doc/sherd.spdx.json"
gzip -9n < CHANGELOG.md > "$doc/NEWS.gz"

# The usage texts are generated from the sources, so this works on another architecture too.
{
  printf '.TH SHERD 1\n.SH NAME\nsherd \\- S3-compatible object storage on MinIO'"'"'s drive format\n'
  for section in '' settings; do
    printf '.SH %s\n.nf\n' "$([ -z "$section" ] && echo DESCRIPTION || echo SETTINGS)"
    # An empty word would be an argument.
    # shellcheck disable=SC2086
    bun src/main.ts help $section | sed 's/\\/\\e/g; s/-/\\-/g; s/^[.'"'"']/\\\&&/'
    printf '.fi\n'
  done
} | gzip -9n > "$tree/usr/share/man/man1/sherd.1.gz"

completion() { # SHELL FILE
  mkdir -p "$(dirname "$tree/$2")"
  bun src/main.ts completion "$1" > "$tree/$2"
}
completion bash usr/share/bash-completion/completions/sherd
completion zsh "$zsh/_sherd"
completion fish usr/share/fish/vendor_completions.d/sherd.fish
