# shellcheck shell=bash
# Steps that the package tests share.

timed() {
  local TIMEFORMAT="installed in %1R s"
  time "$@"
}

# tour COMMAND...: runs one of the tour programs and checks its output.
tour() {
  rm -rf data
  "$@" >output
  printf '%s\n' store channel call DAEMON | diff - output
}

# serve ASPEN [COMMAND...]: starts a node, uses it over QUIC, and runs COMMAND with $ASPEN_TICKET set.
serve() (
  "$1" node --dir served --listen 127.0.0.1:0 --bootstrap >ready &
  node=$!
  trap 'kill "$node" 2>/dev/null || true' EXIT
  until [ -s ready ]; do
    kill -0 "$node"
    sleep 0.1
  done
  ASPEN_TICKET=$(sed -E 's/.*"ticket": *"([^"]*)".*/\1/' ready)
  export ASPEN_TICKET
  "$1" kv put greeting hello
  [[ $("$1" kv get greeting) == *hello* ]]
  "${@:2}"
  kill "$node"
  wait "$node"
)

compile_examples() {
  for name in put_get channel call daemon; do
    pkg-config --cflags --libs aspen | xargs cc "/examples/c/$name.c" -o "example_$name"
  done
}

run_examples() {
  ./example_put_get "$(printenv ASPEN_TICKET)" record 3
  /examples/c/test.sh "$PWD"
}

# self_contained PROGRAM: only the C and C++ runtimes and zlib come from the system. (Even a minimal root has GnuTLS.)
self_contained() {
  ldd "$1" >libraries
  ! grep -E 'not found|-linux-gnu/' libraries | grep -vE '^\s*lib(c|m|z|dl|rt|resolv|pthread|gcc_s|stdc\+\+)\.so'
}

licensed() {
  ls "$1"/{README,LICENSE,aspen.cdx.json,rocksdb/LICENSE.Apache,ngtcp2/COPYING,libgnutls*,libjemalloc*,console-page,docs-crates,common-licenses/LGPL-2.1}
}
