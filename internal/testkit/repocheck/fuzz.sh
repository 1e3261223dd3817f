#!/usr/bin/env bash
# Runs every fuzz target of the module for FUZZTIME (default 10s), as many packages side by side as there are cores. A number
# of inputs (20000x) is more reliable: with a duration Go's fuzzer now and then reports its own deadline as the target's failure.
set -euo pipefail
cd "$(dirname "$0")/../../.."

# fuzz PACKAGE compiles its targets once, which takes longer than to run them, and shows their output when all have run.
fuzz() {
  binary=$(mktemp) out=$(mktemp) # for the trap, too, which no longer sees what is local
  trap 'cat "$out" >&3; rm -f "$binary" "$out"' EXIT
  exec 3>&1 >"$out" 2>&1
  go test -c -fuzz=. -o "$binary" "$1"
  cd "$1"
  for target in $(grep -rhoE '^func (Fuzz[A-Za-z0-9_]+)' ./*_test.go | awk '{print $2}' | sort -u); do
    echo "fuzz $1 $target"
    GODEBUG=${CHRONIK_SEED:+fuzzseed=$CHRONIK_SEED} "$binary" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$FUZZTIME" \
      -test.fuzzcachedir "$(go env GOCACHE)/fuzz/$(go list .)" </dev/null
  done
}
export -f fuzz
export FUZZTIME=${FUZZTIME:-10s}
grep -rl --include='*_test.go' '^func Fuzz' . | grep -v '/\.' | xargs -n1 dirname | sort -u |
  xargs -P "$(nproc)" -I{} bash -euo pipefail -c 'fuzz "$1"' fuzz {}
