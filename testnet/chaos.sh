#!/usr/bin/env bash
# usage: testnet/chaos.sh [-minutes M] [-nodes N] [-seed S] [-keep] [-nat]
#
# Runs nodes on this machine under writes, strong reads and compare-and-swaps. Meanwhile
# members are killed, paused, restarted, cut off, added and removed. Then it checks that
# no acknowledged write is lost, the history is linearizable, and all digests are equal.
#
# With -nat (or --nat; as root, on Linux) one node is a server, and each other one is in a home.
# The homes' routers also forget their tables, get other addresses, and block UDP.
set -euo pipefail
if [[ ${1-} == *-help ]]; then
	sed -n 's/^# \{0,1\}//p' "$0" | tail -n +2
	exit
fi
work=$(mktemp -d "${TMPDIR:-/tmp}/logmesh-chaos.XXXXXX")
cd -- "$(dirname -- "$0")"
go test -c -o "$work/chaos.test" .
LONG_TESTS=1 exec "$work/chaos.test" -test.run '^TestChaos$' -test.v -test.timeout 0 -minutes 10 -nodes 5 -work "$work" "$@"
