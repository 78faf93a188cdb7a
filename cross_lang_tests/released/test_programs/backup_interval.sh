#!/usr/bin/env bash
# Three backups of the cluster of ASPEN_TICKET happen to be evenly spaced.
# 0.3: no backup is expected
# 0.4: a backup is expected
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT

for pause in 51 51 0; do
  sleep $pause &
  "$ASPEN" offsite backup vault >/dev/null
  wait $!
done
if "$ASPEN" metrics | grep -q '^aspen_reports_period_seconds'; then echo a backup is expected; else echo no backup is expected; fi
