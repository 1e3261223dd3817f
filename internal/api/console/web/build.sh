#!/usr/bin/env bash
# Type-checks the console and bundles it into ../dist. With --check, it fails if that is not what the source builds.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

[[ node_modules/.package-lock.json -nt package-lock.json ]] || npm ci --silent --ignore-scripts --no-audit --no-fund
node_modules/.bin/tsc

out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
notice=$(printf '/*! This file includes Preact.\n\n%s\n*/' "$(cat node_modules/preact/LICENSE)")
go tool esbuild app=src/main.tsx app=src/styles/main.css --bundle --minify --format=esm --target=es2022 \
  --banner:js="$notice" --outdir="$out" --log-level=warning
cp static/* "$out"

if [[ ${1:-} == --check ]]; then
  diff -rq "$out" ../dist || { echo 'internal/api/console/dist is out of date: run make console' >&2; exit 1; }
else
  rm -f ../dist/*
  cp "$out"/* ../dist
fi
