#!/bin/sh
exec "$(dirname -- "$0")/local.sh" write "$@"
