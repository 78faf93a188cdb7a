#!/usr/bin/env bash
# A mount creates a volume in the cluster of ASPEN_TICKET. A mount of 0.3 takes only an id of 16 hex digits.
# 0.3: format 1
# 0.4: format 2
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

mkdir here
"$ASPEN" mount here --volume builds >/dev/null &
await "$ASPEN" kv get fuse/builds/volume
if "$ASPEN" kv get fuse/builds/volume | grep -qxE '[0-9a-f]{16}'; then echo format 1; else echo format 2; fi
