#!/usr/bin/env bash
# In a network namespace of its own, a firewall lets a member exchange packets only with the founder. A client pings it.
# 0.3: not reached
# 0.4: reached
set -eu
[ "${1:-}" = inside ] || exec unshare --map-root-user --net bash "$0" inside
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

ip link set lo up
for family in -4 -6; do
  ip $family rule add priority 1 ipproto udp sport 7001 lookup local
  ip $family rule add priority 2 ipproto udp dport 7001 lookup local
  ip $family rule add priority 3 ipproto udp sport 7002 blackhole
  ip $family rule add priority 4 ipproto udp dport 7002 blackhole
  ip $family rule add priority 5 lookup local
  ip $family rule delete priority 0
done

"$ASPEN" node --dir a --listen 127.0.0.1:7001 --bootstrap --ticket-file ticket >/dev/null &
await test -s ticket
"$ASPEN" node --dir b --listen 127.0.0.1:7002 --join "$(cat ticket)" --data-only >ready &
await test -s ready
member=$(grep -o '"node_id":"[^"]*' ready | cut -d'"' -f4)
if "$ASPEN" ping "$member" --ticket "$(cat ticket)" --timeout 8s >/dev/null; then echo reached; else echo not reached; fi
