#!/bin/sh
# Makes this clone able to build: Bun into .tools (from npm, by its hash), dependencies into node_modules.
# Does nothing, quickly, when both are there. Needs npm and a network the first time; no root.
set -eu
cd "$(dirname "$0")/.."

# On these machines Bun would crash without an explanation. packaging/executable/check-machine.c has the same checks.
if [ "$(uname -s)" = Linux ] && [ ! -d /proc/self/fd ]; then
  echo "setup: /proc must be mounted, for example with: mount -t proc proc /proc" >&2
  exit 1
fi
if [ "$(uname -sm)" = "Linux x86_64" ] && grep -sm 1 '^flags' /proc/cpuinfo | grep -qvw sse4_2; then
  echo "setup: the CPU must support x86-64-v2 (SSE4.2 and POPCNT); in a virtual machine, set the CPU type to host" >&2
  exit 1
fi

# bun.sha512 has the hashes of this version.
BUN_VERSION=1.4.5

suggest_container() { # REASON
  echo "setup: $1." >&2
  echo "To build and run sherd in a container instead, run 'docker compose up'. See docs/deploy/containers.md." >&2
  exit 1
}

bun_package() {
  case "$(uname -s)-$(uname -m)" in
    Linux-x86_64)
      if grep -qw avx2 /proc/cpuinfo; then echo bun-linux-x64; else echo bun-linux-x64-baseline; fi ;;
    Linux-aarch64 | Linux-arm64) echo bun-linux-aarch64 ;;
    *) suggest_container "sherd needs Linux on x86-64 or arm64, and this system is $(uname -s) on $(uname -m)" ;;
  esac
}

if [ "$(.tools/bin/bun --version 2>/dev/null || true)" != "$BUN_VERSION" ]; then
  package=$(bun_package)
  rm -rf .tools/bin
  scripts/fetch-bun.sh "$package" "$BUN_VERSION" .tools/bin/bun
  ln -s bun .tools/bin/bunx
  found=$(.tools/bin/bun --version) || suggest_container "$package does not run on this system"
  [ "$found" = "$BUN_VERSION" ] || { echo "setup: expected Bun $BUN_VERSION, found $found" >&2; exit 1; }
fi

stamp=node_modules/.sherd-setup
wanted=$(cat package.json bun.lock bunfig.toml | cksum)
if [ "$(cat "$stamp" 2>/dev/null || true)" != "$wanted" ]; then
  .tools/bin/bun install --frozen-lockfile >&2
  echo "$wanted" > "$stamp"
fi
