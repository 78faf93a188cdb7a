#!/usr/bin/env bash
# A subscriber waits for messages. The table of `aspen inspect` is searched for that wait, in the cluster of ASPEN_TICKET.
# 0.3: listed
# 0.4: not listed
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

"$ASPEN" sub news >/dev/null &
# shellcheck disable=SC2120
waits() { "$ASPEN" inspect "$@" | grep -q subscription_next; }
await waits -o json
# shellcheck disable=SC2119
if waits; then echo listed; else echo not listed; fi
