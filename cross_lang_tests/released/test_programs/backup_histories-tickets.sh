#!/usr/bin/env bash
# A cluster is restored with its tickets and backs up with --keep 1. So does an unrelated one, that of ASPEN_TICKET.
# 0.3: 2 kept
# 0.4: 3 kept
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

"$ASPEN" node --dir old --listen 127.0.0.1:0 --bootstrap --ticket-file old.ticket >/dev/null &
await "$ASPEN" kv put key old --ticket @old.ticket
"$ASPEN" offsite backup vault --ticket @old.ticket >/dev/null
kill $! && wait $!

"$ASPEN" node --dir new --listen 127.0.0.1:0 --restore-from vault --keep-tickets --join @old.ticket \
  --ticket-file new.ticket >/dev/null &
await "$ASPEN" kv put key new --ticket @new.ticket
"$ASPEN" offsite backup vault --keep 1 >/dev/null
"$ASPEN" offsite backup vault --keep 1 --ticket @new.ticket >/dev/null
echo "$("$ASPEN" offsite list vault | grep -c complete) kept"
