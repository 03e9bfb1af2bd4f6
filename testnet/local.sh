#!/usr/bin/env bash
# Runs a command of the program testnet/local. Go builds the program if it has changed.
set -euo pipefail
source=$(cd -- "$(dirname -- "$0")" && cd -P .. && pwd)
program=$(go tool -C "$source" -n local)
# Calls that build at the same time write the same file. It cannot run (status 126) until the last one has closed it.
for _ in {1..100}; do
	"$program" --help >/dev/null 2>&1 || (($? != 126)) && break
	sleep 0.1
done
exec "$program" --source "$source" "$@"
