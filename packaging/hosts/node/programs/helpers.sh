#!/bin/bash
# git and age use the package's helpers, which must be in PATH.
set -euo pipefail
aspen repo create hello
git init -q -b main hello
git -C hello -c user.name=Ada -c user.email=ada@example.org commit -q --allow-empty -m pushed
git -C hello push -q aspen://hello main
git clone -q aspen://hello copy

aspen secret init prod --key-file keeper.key > recovery.key
coproc exec aspen secret serve prod --key-file keeper.key 2> keeper.log
keeper=$!
trap 'kill "$keeper"' EXIT
read -r -t 60 <&"${COPROC[0]}"
aspen secret age-identity prod/files > identity.txt

git -C copy log --format=%s
echo sealed | age -e -i identity.txt | age -d -i identity.txt
