#!/usr/bin/env bash
# The ticket of a launcher expires. It is made from ASPEN_TICKET.
# 0.3: exited with 1
# 0.4: still running
# warns: stopped the program and exited
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT

"$ASPEN" deploy keygen key >/dev/null
"$ASPEN" deploy status shop >/dev/null
ticket=$("$ASPEN" ticket create --role client --valid 4s)
status=0
timeout 10 "$ASPEN" deploy launch shop --ticket "$ticket" --state host --trust key.pub -- ./server || status=$?
if [ $status = 124 ]; then echo still running; else echo "exited with $status"; fi
