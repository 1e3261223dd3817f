#!/usr/bin/env bash
# Fails if package broker, the only Go API, has changed incompatibly since a release. Usage: apidiff.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/../../.."
release=$1
package=$(go list -m)/broker
# Installed apart from go.mod, where it would raise the versions of the broker's own dependencies.
version=v0.0.0-20261211212107-2c960c75c82f
apidiff=$PWD/.cache/api/$version/apidiff
[ -x "$apidiff" ] || GOBIN=${apidiff%/*} go install "golang.org/x/exp/cmd/apidiff@$version"
old=$PWD/.cache/api/broker-$release-$(go env GOVERSION)
if [ ! -s "$old" ]; then
  if ! git cat-file -e "$release^{commit}" 2>/dev/null; then
    echo "apidiff: NOT CHECKED: this clone lacks commit $release; run git fetch --unshallow" >&2
    exit 0
  fi
  tree=$(mktemp -d) && trap 'rm -rf "$tree"' EXIT
  git archive "$release" | tar -x -C "$tree"
  (cd "$tree" && "$apidiff" -w api "$package")
  mv "$tree/api" "$old"
fi
# No other module can name a type of an internal package, so such a package may move.
moved='changed from \S+/internal/(\S+/)?(\w+\.\w+) to \S+/internal/(\S+/)?\2$'
broken=$("$apidiff" -incompatible "$old" "$package" | sed -E "\#$moved#d")
[ -z "$broken" ] || { printf 'Incompatible with %s:\n%s\n' "$release" "$broken" >&2; exit 1; }
