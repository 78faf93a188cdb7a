#!/usr/bin/env bash
# A member runs with made-up files of a control group that has 1 GiB of memory.
# 0.3: the machine's memory
# 0.4: the container's memory
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; return 1; }

confined='mount -t tmpfs tmpfs /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory
  echo 1073741824 | tee /sys/fs/cgroup/memory.max >/sys/fs/cgroup/memory/memory.limit_in_bytes; exec "$@"'
unshare --map-root-user --mount sh -ec "$confined" sh \
  "$ASPEN" node --dir data --listen 127.0.0.1:0 --bootstrap --tag confined --ticket-file ticket >/dev/null &
finds() { "$ASPEN" find "confined and $1" --ticket @ticket | grep -q confined; }
await finds 'memory_gib > 0'
if finds 'memory_gib > 1'; then echo "the machine's memory"; else echo "the container's memory"; fi
