#!/usr/bin/env bash
# Installs Confluent's serializers and Java client, Avro's Java library and Wire into .cache/schemas, unless they are there.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=$here/../../.cache/schemas
mkdir -p "$cache"
cd "$cache"

if ! cmp -s "$here/clients/python/requirements.txt" requirements.txt; then
  python3 -m venv --clear venv
  venv/bin/pip install -q --disable-pip-version-check --no-deps -r "$here/clients/python/requirements.txt"
  cp "$here/clients/python/requirements.txt" .
fi
if [[ ! -d node_modules ]] || ! cmp -s "$here/clients/node/package-lock.json" package-lock.json; then
  cp "$here"/clients/node/package*.json .
  npm ci --silent --ignore-scripts --no-audit --no-fund
fi
if ! cmp -s "$here/clients/pom.xml" pom.installed; then
  rm -rf jars
  mvn -q -B -f "$here/clients/pom.xml" dependency:copy-dependencies -DoutputDirectory="$PWD/jars"
  cp "$here/clients/pom.xml" pom.installed
fi
# Maven Central has Confluent's Java client only inside this jar.
flink=flink-sql-avro-confluent-registry
[[ -f flink/$flink-1.20.0.jar ]] ||
  mvn -q -B dependency:copy -Dartifact="org.apache.flink:$flink:1.20.0" -DoutputDirectory="$PWD/flink"
(cd "$here/clients/go" && CGO_ENABLED=1 go build -o "$cache/goclient" .)
