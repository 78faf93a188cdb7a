#!/usr/bin/env bash
# Runs the channel, call and daemon examples on an embedded node and compares their output.
#
# usage: examples/c/test.sh DIRECTORY_OF_THE_PROGRAMS
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for example in channel call daemon daemon; do
  "$1/example_$example" "$work/data"
done >"$work/output"

diff -u - "$work/output" <<'END'
1 sensors/7/temp 21.5
2 sensors/8/temp 18.0
3 sensors/8/temp 18.2
hello, world
visits: 1
visits: 2
END
