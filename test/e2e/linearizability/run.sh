#!/bin/sh
# Tests the checker's model, builds the checker, and runs it with these arguments (README.md).
set -eu
cd "$(dirname "$0")/../../.."
PATH=$PATH:/usr/sbin:/sbin:/usr/local/go/bin

missing() {
  command -v go > /dev/null || echo "Go 1.24 or later"
  case " $* " in *" -hosts"* | *" -help "*) return ;; esac # these start no nodes

  command -v nft > /dev/null || echo "nft (package nftables)"
  command -v ip > /dev/null || echo "ip (package iproute2)"
  unshare --net --mount --pid --fork --mount-proc true 2> /dev/null || echo "root, to create namespaces with unshare"

  case " $* " in *" -loop "*)
    command -v mkfs.ext4 > /dev/null || echo "mkfs.ext4 (package e2fsprogs)"
    [ -w /dev/loop-control ] || echo "access to loop devices"
  esac
}

needs=$(missing "$@" | paste -s -d ';' | sed 's/;/; /g')
if [ -n "$needs" ]; then
  echo "the linearizability checker needs: $needs" >&2
  exit 2
fi

checker=$PWD/build/linearizability/checker
go -C test/e2e/linearizability test .
# Git refuses to describe another user's clone, as it is under sudo.
go -C test/e2e/linearizability build -buildvcs=false -o "$checker" .

export SERVER="${SERVER:-${SHERD_BIN:-$PWD/dist/sherd}}"
exec "$checker" "$@"
