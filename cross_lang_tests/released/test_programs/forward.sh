#!/usr/bin/env bash
# In a network namespace of its own, a firewall lets a member exchange packets only with the founder. A client pings it.
# 0.3: not reached
# 0.4: reached
set -eu
[ "${1:-}" = inside ] || exec unshare --map-root-user --net bash "$0" inside
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

ip link set lo up
# By address, because a node can also use a spare port.
ip rule add priority 1 from 127.0.0.2 lookup local
ip rule add priority 2 to 127.0.0.2 lookup local
ip rule add priority 3 from 127.0.0.3 blackhole
ip rule add priority 4 to 127.0.0.3 blackhole
ip rule add priority 5 lookup local
ip rule delete priority 0

"$ASPEN" node --dir a --listen 127.0.0.2:7001 --bootstrap --ticket-file ticket >/dev/null &
await test -s ticket
"$ASPEN" node --dir b --listen 127.0.0.3:7002 --join "$(cat ticket)" --data-only >ready &
await test -s ready
member=$(grep -o '"node_id":"[^"]*' ready | cut -d'"' -f4)
if "$ASPEN" ping "$member" --ticket "$(cat ticket)" --timeout 8s >/dev/null; then echo reached; else echo not reached; fi
