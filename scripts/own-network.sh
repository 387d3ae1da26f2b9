#!/bin/sh
# Runs a command in a new network namespace, in which cluster tests can create partitions. If this machine does not
# allow namespaces, the command runs on loopback, and the tests that need a partition are skipped.
set -u
PATH=$PATH:/usr/sbin:/sbin

probe='command -v nsenter && ip link add hub type bridge && ip link add to1 type veth && nft add table ip cut'
if unshare --map-root-user --net sh -c "$probe" > /dev/null 2>&1; then
  OWN_NETWORK=1 exec unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh "$@"
fi
exec "$@"
