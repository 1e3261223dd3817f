#!/usr/bin/env bash
# Installs what the slow suites need into .cache/integration of this repository. Each part leaves a stamp named after the
# hash of what pins it, so a second run costs milliseconds and a changed pin installs again.
# Usage: setup.sh [clients|schemas|search|console|monitoring|scripts|textlogs]...   The default is all of them.
# The areas firewall, old-kafka, mirrormaker and postgresql are only installed on request.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=$(dirname "$here")/.cache/integration
mkdir -p "$cache"

areas=" ${*:-clients schemas search console monitoring scripts textlogs} "
wants() { [[ $areas =~ \ ($1)\  ]]; }

log=$cache/setup.log
: >"$log"

# part NAME FILE... -- COMMAND...: runs COMMAND unless it already ran for these bytes of FILE. What the command prints
# is kept in the log and shown only when it fails.
part() {
  local name=$1 files=()
  shift
  while [[ $1 != -- ]]; do
    files+=("$1")
    shift
  done
  shift
  local stamp
  stamp=$cache/.$name.$(cat "${files[@]}" | sha256sum | cut -c1-16)
  [[ -e $stamp ]] && return 0
  echo "integration: installing $name" >&2
  rm -f "$cache/.$name".*
  local out=$cache/setup-$name.log
  # In the background, because bash ignores set -e inside whatever stands in an if.
  "$@" >"$out" 2>&1 &
  if ! wait $!; then
    echo "integration: installing $name failed:" >&2
    tail -n 30 "$out" >&2
    return 1
  fi
  touch "$stamp"
}

# apt's packages live outside the cache, so they are looked for and never stamped.
apt_packages() {
  local missing=()
  if wants 'clients|schemas|search'; then
    command -v kcat >/dev/null || missing+=(kcat)
  fi
  if wants 'clients|schemas'; then
    command -v java >/dev/null && command -v javac >/dev/null || missing+=(default-jdk-headless)
    command -v mvn >/dev/null || missing+=(maven)
  fi
  if wants 'clients|schemas|textlogs'; then
    command -v jq >/dev/null || missing+=(jq)
    compgen -G '/usr/lib/*/rsyslog/omkafka.so' >/dev/null || missing+=(rsyslog rsyslog-kafka)
  fi
  if wants 'postgresql|textlogs'; then
    compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || missing+=(postgresql)
  fi
  if wants firewall; then
    command -v nft >/dev/null || missing+=(nftables)
    command -v ip >/dev/null || missing+=(iproute2)
    command -v mkfs.ext4 >/dev/null || missing+=(e2fsprogs)
  fi
  if wants console; then
    command -v "${CHRONIK_CHROMIUM:-chromium}" >/dev/null || missing+=(chromium)
  fi
  if wants 'clients|schemas|console|scripts'; then
    command -v node >/dev/null || missing+=(nodejs)
    command -v npm >/dev/null || missing+=(npm)
    command -v python3 >/dev/null || missing+=(python3)
    python3 -c 'import venv, ensurepip' 2>/dev/null || missing+=(python3-venv)
  fi
  ((${#missing[@]})) || return 0
  echo "integration: installing ${missing[*]} from Debian" >&2
  local sudo=()
  ((EUID == 0)) || sudo=(sudo)
  {
    "${sudo[@]}" apt-get update -q
    DEBIAN_FRONTEND=noninteractive "${sudo[@]}" apt-get install -y -q --no-install-recommends "${missing[@]}"
  } >>"$log" 2>&1 || {
    tail -n 30 "$log" >&2
    return 1
  }
}

# package_lists fetches the records of Debian's packages, which searches are tested with. A fresh image has none.
package_lists() {
  (($(apt-cache pkgnames | wc -l) > 20000)) && return 0
  echo "integration: fetching the package lists of Debian" >&2
  local sudo=()
  ((EUID == 0)) || sudo=(sudo)
  "${sudo[@]}" apt-get update -q >>"$log" 2>&1 || {
    tail -n 30 "$log" >&2
    return 1
  }
}

venv() { # venv DIR REQUIREMENTS
  rm -rf "$1"
  python3 -m venv "$1"
  "$1/bin/pip" install -q --disable-pip-version-check --no-deps -r "$2"
  "$1/bin/python" -m compileall -q "$1/lib"
}

node_modules() { # node_modules FROM INTO
  mkdir -p "$2"
  cp "$1/package.json" "$1/package-lock.json" "$2/"
  (cd "$2" && npm ci --ignore-scripts --no-audit --no-fund)
}

jars() {
  rm -rf "$cache/jars"
  mvn -q -B -f "$here/clients/java/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$cache/jars"
}

# other_jars are those that must not be on everybody's class path: older clients, and what only `make test-full` runs.
other_jars() {
  rm -rf "$cache/other-jars"
  mvn -q -B -f "$here/clients/java/pom.xml" dependency:copy@others -DoutputDirectory="$cache/other-jars"
}

# kafka_2_8 is the oldest source of mirror topics, with its ZooKeeper.
kafka_2_8() {
  rm -rf "$cache/kafka-2.8"
  mvn -q -B -f "$here/clients/java/pom.xml" -Dkafka.version=2.8.2 dependency:copy-dependencies -DincludeScope=runtime \
    -DexcludeArtifactIds=slf4j-log4j12 -DoutputDirectory="$cache/kafka-2.8"
}

mirrormaker() {
  rm -rf "$cache/mirrormaker"
  mvn -q -B -f "$here/clients/mirror/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$cache/mirrormaker"
}

# classes compiles the driver that runs Kafka's tools in one JVM, and archives what such a JVM loads, which halves its start.
classes() {
  rm -rf "$cache/classes" "$cache/driver.jsa"
  javac --release 25 -cp "$cache/jars/*:$cache/other-jars/*" -d "$cache/classes" "$here"/clients/java/src/*.java
  local cp
  cp=$(printf '%s:' "$cache"/jars/*.jar)$cache/classes.jar
  (cd "$cache/classes" && jar -c -f "$cache/classes.jar" .)
  echo warm | java -Xmx512m -XX:ArchiveClassesAtExit="$cache/driver.jsa" -cp "$cp" Driver
}

# gosearch is compiled without optimisation, which takes half as long: it has thousands of functions, and calls eleven.
gosearch() {
  (cd "$here/clients/go" && go build -gcflags='github.com/elastic/...=-N -l' -o "$cache/gosearch" .)
}

# unpack DIR PROGRAM... takes programs out of Debian's packages. Installing those would start a server.
unpack() {
  local sudo=()
  ((EUID == 0)) || sudo=(sudo)
  rm -rf "${cache:?}/$1"
  mkdir "$cache/$1"
  cd "$cache/$1"
  for program in "${@:2}"; do # prometheus and promtool are one package in Debian 12, and two in later ones
    [[ -x usr/bin/$program ]] && continue
    apt-get download -q "$program" || { "${sudo[@]}" apt-get update -q && apt-get download -q "$program"; } # old lists name what is gone
    dpkg-deb -x "$program"_*.deb .
    rm "$program"_*.deb
  done
}

apt_packages
if wants search; then
  package_lists
fi
if wants monitoring; then
  hash prometheus promtool 2>/dev/null || part prometheus /etc/os-release -- unpack prometheus prometheus promtool
  part alertmanager /etc/os-release -- unpack alertmanager prometheus-alertmanager
  templates=/usr/share/prometheus/alertmanager # Debian's build looks for them only there
  [[ -e $templates/default.tmpl ]] || $( ((EUID == 0)) || echo sudo) install -D -m 644 -t "$templates" "$cache/alertmanager$templates"/*.tmpl
fi
if wants textlogs; then
  part nginx /etc/os-release -- unpack nginx nginx
fi
if wants console; then
  part console "$here/console/package-lock.json" -- node_modules "$here/console" "$cache/console"
fi
if wants clients; then
  part gosearch "$here"/clients/go/* -- gosearch
  part sarama "$here"/clients/sarama/* -- go build -C "$here/clients/sarama" -o "$cache/sarama" .
  part venv "$here/clients/python/requirements.txt" -- venv "$cache/venv" "$here/clients/python/requirements.txt"
  part venv-legacy "$here/clients/python/requirements-legacy.txt" -- venv "$cache/venv-legacy" "$here/clients/python/requirements-legacy.txt"
  part node "$here/clients/node/package-lock.json" -- node_modules "$here/clients/node" "$cache/node"
  part jars "$here/clients/java/pom.xml" -- jars
  part other-jars "$here/clients/java/pom.xml" -- other_jars
  part classes "$here/clients/java/pom.xml" "$here"/clients/java/src/*.java -- classes
fi
if wants schemas; then
  "$here/schemas/setup.sh"
fi
if wants old-kafka; then
  part kafka-2.8 "$here/clients/java/pom.xml" -- kafka_2_8
  CHRONIK_REFERENCE=3.9.1 "$here/reference.sh" fetch
fi
if wants mirrormaker; then
  part mirrormaker "$here/clients/mirror/pom.xml" -- mirrormaker
fi
