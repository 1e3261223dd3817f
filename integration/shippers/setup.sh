#!/usr/bin/env bash
# Installs the tools of `make shippers` into .cache/shippers. Each is installed again when the files that pin it change.
# Usage: setup.sh [rsyslog] [syslog-ng] [node] [python] [elastalert] [java] [collector]; by default all.
set -euo pipefail

tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/tools
cache=$(cd "$tools/../../.." && pwd)/.cache/shippers
mkdir -p "$cache"

install_rsyslog() {
  local sudo=()
  ((EUID == 0)) || sudo=(sudo)
  "${sudo[@]}" apt-get update -q
  DEBIAN_FRONTEND=noninteractive "${sudo[@]}" apt-get install -y -q --no-install-recommends rsyslog-elasticsearch
}

# Its package conflicts with rsyslog's, so it is only unpacked. Installing rsyslog has updated the package lists.
install_syslog-ng() {
  mkdir "$cache/syslog-ng"
  (cd "$cache/syslog-ng" && xargs apt-get download -q <"$tools/syslog-ng/packages.txt" && find . -name '*.deb' -exec dpkg -x {} . ';')
}

install_elastalert() {
  python3 -m venv "$cache/elastalert"
  "$cache/elastalert/bin/pip" install -q --disable-pip-version-check --no-compile -r "$tools/elastalert/requirements.txt"
}

install_java() {
  mvn -q -B -f "$tools/java/pom.xml" dependency:copy-dependencies -DoutputDirectory="$cache/java"
}

install_node() {
  cp -r "$tools/node" "$cache/"
  (cd "$cache/node" && npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier)
}

# eland is pure Python, and declares no support for a release after 3.13.
install_python() {
  python3 -m venv "$cache/python"
  "$cache/python/bin/pip" install -q --disable-pip-version-check --no-deps --no-compile --ignore-requires-python \
    -r "$tools/python/requirements.txt"
}

# Neither Debian nor conda-forge packages the Collector. Without optimization it compiles in about half the time.
install_collector() {
  local flags=()
  for modules in github.com go.opentelemetry.io google.golang.org gonum.org; do
    flags+=("-gcflags=$modules/...=-N -l")
  done
  (cd "$tools/collector" && go build "${flags[@]}" -ldflags='-s -w' -o "$cache/collector" .)
}

(($#)) || set -- rsyslog syslog-ng node python elastalert java collector
for tool in "$@"; do
  if [[ $tool == rsyslog ]]; then
    compgen -G '/usr/lib/*/rsyslog/omelasticsearch.so' >/dev/null || install_rsyslog
    continue
  fi
  stamp=$cache/.$tool.$(find "$tools/$tool" -maxdepth 1 -type f | sort | xargs cat | sha256sum | cut -c1-16)
  [[ -e $stamp ]] && continue
  echo "shippers: installing $tool" >&2
  rm -rf "${cache:?}/$tool" "$cache/.$tool".*
  "install_$tool"
  touch "$stamp"
done
