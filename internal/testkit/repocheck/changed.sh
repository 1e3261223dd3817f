#!/usr/bin/env bash
# changed.sh COMMIT prints the packages of this module that differ from COMMIT, and those whose code or tests import one of them.
# A file belongs to the nearest package above it, which covers test data and embedded files. repocheck reads every file, so it is
# always printed.
set -euo pipefail
cd "$(dirname "$0")/../../.."

module=$(go list -m)
files=$(git diff --name-only --no-renames "$1" -- && git ls-files --others --exclude-standard)
if grep -qxE 'go\.(mod|sum)' <<<"$files"; then
  exec go list ./...
fi

packages=$(go list ./...)
changed=$module/internal/testkit/repocheck
for file in $files; do
  directory=$(dirname "$file")
  while [[ $directory != . ]] && ! grep -qxF "$module/$directory" <<<"$packages"; do
    directory=$(dirname "$directory")
  done
  changed+=" $module/$directory"
done

# The test binary of a package depends on all that the package and its tests import.
go list -test -f '{{.ImportPath}} {{join .Deps " "}}' ./... | awk -v changed="$changed" '
  BEGIN { for (i = split(changed, list); i > 0; i--) isChanged[list[i]] = 1 }
  sub(/\.test$/, "", $1) { for (i = 1; i <= NF; i++) if ($i in isChanged) { print $1; next } }'
