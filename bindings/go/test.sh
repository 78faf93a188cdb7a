#!/bin/bash
# Tests the Go package: formatting, vet, its tests under the race detector, and a program of another module that
# uses it. The engine is build/release/lib/libaspen.so, built before (make build); ASPEN_LIB_DIR names another
# place. Tests of real processes use build/release/bin/aspen, or $ASPEN_BIN, when it is there.
# Arguments are passed to `go test`.
# With ASPEN_TEST_STORE=NAME the tests run in that named store. Without it and without arguments, a sample does afterwards.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
cd "$here"

lib=${ASPEN_LIB_DIR:-$root/build/release/lib}
if [ ! -e "$lib/libaspen.so" ]; then
  echo "go: there is no $lib/libaspen.so; make build builds it" >&2
  exit 1
fi
if [ -n "${ASPEN_LIB_DIR:-}" ]; then
  export CGO_LDFLAGS="-L$lib -Wl,-rpath,$lib ${CGO_LDFLAGS:-}"
fi
if [ -x "$root/build/release/bin/aspen" ]; then
  export ASPEN_BIN=${ASPEN_BIN:-$root/build/release/bin/aspen}
fi
export ASPEN_PLUGIN_PATH="$root/build/release/plugins"
# A checkout may belong to another user, whose history Go then refuses to read.
export ASPEN_WASMTIME="${ASPEN_WASMTIME:-$root/build/venv/lib/libwasmtime.so}"
export GOFLAGS="-buildvcs=false ${GOFLAGS:-}"

echo "go: gofmt ($(go version))"
unformatted=$(gofmt -l .)
if [ -n "$unformatted" ]; then
  echo "go: gofmt would change $unformatted" >&2
  exit 1
fi
if [ "$(CGO_ENABLED=0 go list -f '{{.GoFiles}}')" != "[no_cgo.go]" ]; then
  echo 'go: every file without import "C" needs //go:build cgo (see no_cgo.go)' >&2
  exit 1
fi

program=$(mktemp -d "${TMPDIR:-/tmp}/aspen-go-program-XXXXXX")
trap 'rm -rf "$program"' EXIT
echo "go: a program of another module, in $program"
cp testdata/program/main.go "$program"
(
  cd "$program"
  go mod init program 2>/dev/null
  go mod edit -require=aspen@v0.0.0 -replace=aspen="$here"
  go build -o program .
  ./program ./data | grep -x greeting
)

echo "go: the tests (engine $lib, command ${ASPEN_BIN:-none})"
# Memory is measured without the race detector's own. -vet=all is `go vet`, without a second run of cgo.
[ $# != 0 ] || env --default-signal go test -count=1 -v -vet=all -run NothingIsLeft ./...
env --default-signal go test -count=1 -v -race "$@" ./...

if [ $# = 0 ] && [ -z "${ASPEN_TEST_STORE:-}" ]; then
  echo "go: a sample in a named store"
  sample=$(grep -ho '^func Test[A-Za-z0-9_]*' ./*_test.go | cut -c6- |
    "$root/scripts/testing/store_sample" 15 'TestActors$' TestWorkflowHas | paste -sd '|')
  ASPEN_TEST_STORE=tested env --default-signal go test -count=1 -v -race -run "^($sample)\$" .
fi

for module in otel grpc; do
  echo "go: the module aspen/$module"
  (cd "$module" && env --default-signal go test -count=1 -v -vet=all -race "$@" ./...)
done
