#!/bin/bash
# Tests the Node.js package as users get it: packed, installed into an empty project, and used from there.
# The engine is build/release/lib/libaspen.so, built before (make build); ASPEN_LIB_DIR names another place.
# Tests of real processes use build/release/bin/aspen, or $ASPEN_BIN, when it is there.
# Arguments are passed to `node --test`. ASPEN_TEST_FILES is a regular expression that selects test files.
# With ASPEN_TEST_STORE=NAME the tests run in that named store. Without it and without arguments, a sample does afterwards.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)

export ASPEN_LIB_DIR=${ASPEN_LIB_DIR:-$root/build/release/lib}
if [ ! -e "$ASPEN_LIB_DIR/libaspen.so" ]; then
  echo "node: there is no $ASPEN_LIB_DIR/libaspen.so; make build builds it" >&2
  exit 1
fi
if [ -x "$root/build/release/bin/aspen" ]; then
  export ASPEN_BIN=${ASPEN_BIN:-$root/build/release/bin/aspen}
fi
export ASPEN_PLUGIN_PATH="$root/build/release/plugins"
export ASPEN_WASMTIME="${ASPEN_WASMTIME:-$root/build/venv/lib/libwasmtime.so}"
export ASPEN_FIXTURES=$root/cross_lang_tests/fixtures

project=$(mktemp -d "${TMPDIR:-/tmp}/aspen-node-project-XXXXXX")
trap 'rm -rf "$project"' EXIT

echo "node: packing the package and installing it into $project"
(cd "$root" && npm pack --silent --pack-destination "$project" >/dev/null)
cd "$project"
cp -r "$here/test" .
dev=$(node -p "JSON.stringify({ ...require('$root/package.json').devDependencies, ...require('$here/test-dependencies.json') })")
tarball=$(ls aspen-*.tgz)
cat > package.json <<JSON
{
  "private": true,
  "dependencies": { "aspen": "file:$tarball" },
  "devDependencies": $dev,
  "allowScripts": { "file:$project/$tarball": true }
}
JSON
npm install --no-audit --no-fund --no-update-notifier --foreground-scripts --loglevel=error

echo "node: checking the type declarations"
node_modules/.bin/tsc -p test/types

echo "node: running the tests (node $(node --version), engine $ASPEN_LIB_DIR, command ${ASPEN_BIN:-none})"
run_tests() {
  local options=(--test --test-reporter=spec)
  if node --test-concurrency=1 -e 0 2>/dev/null; then options+=(--test-concurrency=1); fi  # Node.js 18.18 lacks it
  if [ -n "${ASPEN_TEST_STORE:-}" ]; then
    export NODE_OPTIONS="${NODE_OPTIONS:-} --import $project/test/in_store.mjs"
    # A test also runs if the name of its parent matches, and that is <root>.
    options+=("--test-name-pattern=^(?!<root>|$(grep '^[^#]' test/not_in_store.txt | paste -sd '|'))")
  fi
  node "${options[@]}" "$@"
}
mapfile -t files < <(printf '%s\n' test/*.test.mjs | grep -E "${ASPEN_TEST_FILES:-}")
run_tests "$@" "${files[@]}"

if [ $# = 0 ] && [ -z "${ASPEN_TEST_STORE:-}${ASPEN_TEST_FILES:-}" ]; then
  echo "node: a sample in a named store"
  export ASPEN_TEST_STORE=tested
  mapfile -t sample < <(printf '%s\n' test/*.test.mjs | "$root/scripts/testing/store_sample" 2 /actor.test /workflows.test)
  run_tests "${sample[@]}"
fi
