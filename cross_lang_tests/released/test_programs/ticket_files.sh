#!/usr/bin/env bash
# A script reuses a ticket's file for its next command, and then revokes the first command's ticket. Uses ASPEN_TICKET.
# 0.3: cut off
# 0.4: still watching
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

"$ASPEN" ticket create --prefix app/ >first
cp first ./ticket
timeout 8 "$ASPEN" watch app/ --ticket @ticket >events &
changes() { "$ASPEN" kv put app/key seen && grep seen events; }
await changes
"$ASPEN" ticket create --prefix app/ >./ticket
"$ASPEN" ticket revoke "$(cat first)" >/dev/null
status=0
wait $! || status=$?
if [ $status = 124 ]; then echo still watching; else echo cut off; fi
