#!/usr/bin/env bash
# Lints the Python, JavaScript and TypeScript files, except those that are built or older than this check. Only the console
# is type-checked, by its build.sh, which also checks that its bundle is current: the others are tests.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

./integration/setup.sh scripts
./internal/api/console/web/build.sh --check

ruff=0.17.8 biome=2.6.13
cache=$PWD/.cache/linters-$ruff-$biome
if [[ ! -e $cache/installed ]]; then
  python3 -m venv "$cache"
  "$cache/bin/pip" install -q --disable-pip-version-check "ruff==$ruff"
  npm install --prefix "$cache" --silent --ignore-scripts --no-audit --no-fund "@biomejs/biome@$biome"
  touch "$cache/installed"
fi

older='^examples/python/shop|^internal/api/console/dist/|^integration/clients/(node|python)/(row_|search|transactor|group_member|scenario)'
added() { git ls-files -- "$@" | grep -Ev "$older"; }
added '*.py' | xargs -r "$cache/bin/ruff" check --quiet --no-cache --line-length 120
added '*.js' '*.ts' '*.tsx' | xargs -r "$cache/node_modules/.bin/biome" lint --error-on-warnings
added internal/api/console/web/src integration/console/'*.js' | xargs -r "$cache/node_modules/.bin/biome" format
