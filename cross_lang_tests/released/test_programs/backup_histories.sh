#!/usr/bin/env bash
# Two clusters back up to one repository, and the second is that of ASPEN_TICKET. Then a restore and a pruning follow.
# 0.3: restored the newest; 1 kept
# 0.4: refused to restore; 2 kept
# warns: applied it to all of them together
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

"$ASPEN" node --dir other --listen 127.0.0.1:0 --bootstrap --ticket-file other.ticket >/dev/null &
await "$ASPEN" kv put key other --ticket @other.ticket
"$ASPEN" offsite backup vault --ticket @other.ticket >/dev/null
"$ASPEN" store create shop >/dev/null
"$ASPEN" offsite backup vault >/dev/null

restore="refused to restore"
if "$ASPEN" store restore shop --from vault --as copy >/dev/null; then restore="restored the newest"; fi
"$ASPEN" offsite prune vault --keep 1 >/dev/null
echo "$restore; $("$ASPEN" offsite list vault | grep -c complete) kept"
