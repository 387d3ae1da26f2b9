#!/bin/sh
# The trials of test/e2e/cluster: real nodes under faults. `cluster.sh kill outage` runs these only. SHORT=1 runs short forms,
# of three trials unless others are named. The last line is the sum.
set -u
cd "$(dirname "$0")/.."
PATH=$PATH:/usr/sbin:/sbin

mkdir -p build
logs=${CLUSTER_LOGS:-$(mktemp -d build/cluster-output.XXXXXX)}
trap 'rm -rf "$logs"' EXIT

# The full run begins with the long forms of `make test`. They mount loop devices, which the namespace below forbids.
if [ $# = 0 ] && [ -z "${SHORT:-}${OWN_NETWORK:-}" ]; then
  # shellcheck disable=SC2046
  LONG=1 scripts/test-summary.sh $(grep -rl --include='*.test.ts' --include='*.slow.ts' IS_LONG test/e2e/server test/e2e/api test/e2e/security) |
    tee "$logs/long-forms"
fi

# Where it is possible, everything runs in a network namespace of its own, in which partitions are made.
probe='command -v nsenter && ip link add hub type bridge && ip link add to1 type veth && nft add table ip cut'
if [ -z "${OWN_NETWORK:-}" ] && unshare --map-root-user --net sh -c "$probe" > /dev/null 2>&1; then
  OWN_NETWORK=1 CLUSTER_LOGS=$logs exec unshare --map-root-user --net sh -c 'ip link set lo up && exec scripts/cluster.sh "$@"' sh "$@"
fi

# The trials start dozens of nodes. With its bytecode, each starts without parsing all sources again.
programs=$(mktemp -d "$PWD/build/cluster-programs.XXXXXX")
trap 'rm -rf "$logs" "$programs"' EXIT
export FAULTY_BIN="$programs/sherd-faulty"
bun scripts/compile.ts "$FAULTY_BIN" --entry test/e2e/cluster/faulty-server.ts --bytecode || exit 1

# lane NAME…: one trial after the other.
lane() {
  for name in "$@"; do
    TESTS_AT_ONCE=1 scripts/test-summary.sh "test/e2e/cluster/$name.slow.ts" > "$logs/$name"
    cat "$logs/$name"
  done
}

if [ $# != 0 ]; then
  lane "$@"
elif [ -n "${SHORT:-}" ]; then
  lane known-losses &
  lane partition freeze
else
  lane latency
  lane kill &
  lane outage partition odd-requests &
  lane freeze observe alerts-and-links stuck-streams processes &
  lane known-losses
  wait
  # Each of these saturates two cores, and would make the others miss their time limits.
  lane drain replication pools sites
fi
wait

tail -q -n 1 "$logs"/* | awk '
  { passed += $1; failed += $3; skipped += $5 }
  END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }'
