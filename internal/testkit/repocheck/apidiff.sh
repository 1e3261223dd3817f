#!/usr/bin/env bash
# Fails if a Go name that a release exports has changed incompatibly. Usage: apidiff.sh COMMIT...
set -euo pipefail
cd "$(dirname "$0")/../../.."
module=$(go list -m)
# Installed apart from go.mod, where it would raise the versions of the broker's own dependencies.
version=v0.0.0-20261211212107-2c960c75c82f
apidiff=$PWD/.cache/api/$version/apidiff
[ -x "$apidiff" ] || GOBIN=${apidiff%/*} go install "golang.org/x/exp/cmd/apidiff@$version"
tree=$(mktemp -d) && trap 'rm -rf "$tree"' EXIT
"$apidiff" -m -w "$tree/api" "$module"
for release; do
  old=$PWD/.cache/api/$release-$(go env GOVERSION)
  if [ ! -s "$old" ]; then
    if ! git cat-file -e "$release^{commit}" 2>/dev/null; then
      echo "apidiff: NOT CHECKED: this clone lacks commit $release; run git fetch --unshallow" >&2
      continue
    fi
    git archive --prefix="$release/" "$release" | tar -x -C "$tree"
    (cd "$tree/$release" && "$apidiff" -m -w api "$module")
    mv "$tree/$release/api" "$old"
  fi
  # Other modules cannot name an internal package, so moving one breaks nothing.
  broken=$("$apidiff" -m -incompatible "$old" "$tree/api" 2>&1 | sed -E -e '/^Ignoring internal package/d' \
    -e 's,/internal/([a-z]+/)*,/internal/,g' -e '/: changed from (.*) to \1$/d')
  [ -z "$broken" ] || { printf 'Incompatible with %s:\n%s\n' "$release" "$broken" >&2; exit 1; }
done
