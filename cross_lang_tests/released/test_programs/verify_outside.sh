#!/usr/bin/env bash
# A blob of the cluster of ASPEN_TICKET is in outside storage, which loses it after the backup.
# 0.3: verify succeeds
# 0.4: verify fails
# warns: release 0.3 did not check them
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

mkdir cold
"$ASPEN" offsite serve cold "file://$PWD/cold" >/dev/null &
head -c 1000 /dev/urandom >data
digest=$("$ASPEN" blob put data --pin kept | grep -oE '[0-9a-f]{64}' | head -n 1)
await "$ASPEN" blob convert "$digest" --outside cold
"$ASPEN" offsite backup vault >/dev/null
find cold -type f -delete
if "$ASPEN" verify vault >/dev/null; then echo verify succeeds; else echo verify fails; fi
