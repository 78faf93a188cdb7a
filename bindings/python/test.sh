#!/usr/bin/env bash
# Installs the package from the repository root into an environment of its own and runs its tests against what was
# installed. Uses the engine of build/release when it is built (ASPEN_LIB_DIR names another), else builds one.
# With ASPEN_TEST_STORE=NAME the tests run in that named store. Without it and without arguments, a sample does afterwards.
# PYTHON names the interpreter, and ASPEN_TEST_VENV the environment, which is replaced if its packages differ.
# ASPEN_TEST_FILES is a regular expression that selects test files.
#
# usage: bindings/python/test.sh [pytest arguments]
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
root="$(cd "$here/../.." && pwd)"
venv="${ASPEN_TEST_VENV:-$root/build/python/venv}"
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore

say() { echo "python: $*"; }

python="${PYTHON:-$root/build/venv/bin/python}"
[ -x "$(command -v "$python")" ] || python=python3

if [ -z "${ASPEN_LIB_DIR:-}" ] && [ -e "$root/build/release/lib/libaspen.so" ]; then
  export ASPEN_LIB_DIR="$root/build/release/lib"
fi
say "engine: ${ASPEN_LIB_DIR:-built from the repository}"

mapfile -t needed <"$here/test-requirements.txt"
made_of="$python $("$python" --version) ${needed[*]}"
if [ "$(cat "$venv/made-of" 2>/dev/null)" != "$made_of" ]; then
  say "a clean environment in $venv ($("$python" --version))"
  "$python" -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet "${needed[@]}"
  echo "$made_of" >"$venv/made-of"
fi
mapfile -t files < <(cd "$here" && printf '%s\n' tests/test_*.py | grep -E "${ASPEN_TEST_FILES:-}")
if [[ "${files[*]}" = *test_docs.py* ]]; then
  "$venv/bin/pip" install --quiet automerge==1.0.0rc1  # compiled with Rust where it has no wheel
fi

say "pip install ."
log="${venv%/*}/install.log"
(cd "$root" && "$venv/bin/pip" install -v --force-reinstall --no-deps .) >"$log" 2>&1 || { tail -n 60 "$log"; exit 1; }

# The working directory and the import path hold nothing of the source tree: what is tested is what was installed.
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
cp -r "$here/tests" "$work/tests"
if [ -z "${ASPEN_BIN:-}" ] && [ -x "$root/build/release/bin/aspen" ]; then
  export ASPEN_BIN="$root/build/release/bin/aspen"
fi
export ASPEN_FIXTURES="$root/cross_lang_tests/fixtures"
export ASPEN_PLUGIN_PATH="$root/build/release/plugins"
export ASPEN_WASMTIME="${ASPEN_WASMTIME:-$root/build/venv/lib/libwasmtime.so}"
export ASPEN_TORTURE="$root/torture"
say "pytest (aspen command: ${ASPEN_BIN:-none; tests with processes are skipped})"
cd "$work"
# Without the plug-in, so that these test libaspen.so. cross_lang_tests/live tests the simulation library.
run_pytest() {
  PYTHONDONTWRITEBYTECODE=1 PYTHONPATH='' "$venv/bin/python" -m pytest -q -p no:cacheprovider -p no:aspen --rootdir "$work" "$@"
}
run_pytest -ra "$@" "${files[@]}"

if [ $# = 0 ] && [ -z "${ASPEN_TEST_STORE:-}${ASPEN_TEST_FILES:-}" ]; then
  say "a sample in a named store"
  export ASPEN_TEST_STORE=tested
  mapfile -t sample < <(run_pytest --collect-only tests | grep '^tests/.*::' |
    "$root/scripts/testing/store_sample" 40 test_actors.py test_workflow_behaviours.py)
  run_pytest -ra "${sample[@]}"
fi
