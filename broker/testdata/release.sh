#!/bin/bash
# Makes the data directory fixture of a release, with that release's binary and kcat. From 0.4 on, $PYTHON must have
# confluent-kafka. See release_test.go.
# Usage: release.sh BINARY ARCHIVE [PORT]
set -euo pipefail
chronik=$(realpath "$1") archive=$(realpath "$2") port=${3:-29092} dir=$(mktemp -d)
export CHRONIK_BOOTSTRAP_SERVER=127.0.0.1:$port CHRONIK_HTTP=http://127.0.0.1:$((port + 3))
serve() { # data directory, first port, flags
  "$chronik" serve --data-dir "$1" --kafka-listen "127.0.0.1:$2" --peer-listen "127.0.0.1:$(($2 + 1))" \
    --gossip-listen "127.0.0.1:$(($2 + 2))" --http-listen "127.0.0.1:$(($2 + 3))" "${@:3}" 2>/dev/null &
}
other=$(mktemp -d) flags=()
if "$chronik" mirror --help >/dev/null 2>&1; then
  format4=1 flags=(--mirror-sources "$other")
  echo "bootstrap-server: 127.0.0.1:$((port + 4))" >"$other/old.yaml"
  serve "$other/source" $((port + 4))
fi
serve "$dir" "$port" "${flags[@]}"
node=$!
trap 'kill $(jobs -p) 2>/dev/null && wait; rm -rf "$dir" "$other"' EXIT
produce() { kcat -P -b "$CHRONIK_BOOTSTRAP_SERVER" -X acks=all "$@"; }
requests() { # first, last
  for i in $(seq "$1" "$2"); do
    level=info && ((i % 3)) || level=error
    echo "{\"level\":\"$level\",\"ms\":$((i * 10)),\"msg\":\"request $i of customer $((i % 7))\"}"
  done
}
sleep 3

"$chronik" topic create plain --partitions 3 -c segment.bytes=2000 -c retention.ms=-1
"$chronik" topic create latest --partitions 1 -c cleanup.policy=compact -c segment.bytes=1000 -c min.cleanable.dirty.ratio=0.01
"$chronik" topic create found --partitions 2 -c retention.ms=-1 -c search.enable=true -c search.fields=level:keyword,ms:long
for p in 0 1 2; do
  for i in 1 2 3 4 5; do seq -f "plain-$p-$i-%g" 40 | produce -t plain -p $p -X enable.idempotence=true; done
done
for i in $(seq 12); do seq 20 | sed "s|.*|key-&:value-$i-&|" | produce -t latest -p 0 -K:; done
"$chronik" group reset readers --topic plain --to 80

# A change of the mapping seals the open index chunk.
requests 1 10 | produce -t found -p 0
requests 16 30 | produce -t found -p 1
sleep 2
"$chronik" topic alter found --set search.fields=level:keyword,ms:long,msg:text
requests 11 15 | produce -t found -p 0

if "$chronik" tenant --help >/dev/null 2>&1; then
  seq 3 | produce -t committed -X transactional.id=writer
  echo fixture-password | "$chronik" user create alice --new-password-file -
  "$chronik" acl create alice read --topic plain
  "$chronik" quota set alice --producer-byte-rate 1048576
  "$chronik" tenant create shop
  seq 2 | "$chronik" produce plain --tenant shop --partition 0 -b "$dir/admin.sock"
fi

if "$chronik" schema --help >/dev/null 2>&1; then
  format3=1
  echo '{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}]}' >"$dir/order.avsc"
  "$chronik" schema register orders-value "$dir/order.avsc"
  rm "$dir/order.avsc"
  "$chronik" topic create orders --partitions 1 -c retention.ms=-1 -c search.enable=true
  printf '{"item":"%s"}\n' tea coffee | "$chronik" produce orders --schema orders-value
  "$chronik" topic create cold --partitions 1 -c retention.ms=-1 -c search.enable=true -c remote.storage.enable=true \
    -c segment.bytes=1500 -c local.retention.bytes=0 -c file.delete.delay.ms=0
  for i in 0 1 2 3; do requests $((i * 15 + 1)) $((i * 15 + 15)) | produce -t cold; done
fi

if [[ -n ${format4-} ]]; then
  seq -f copied-%g 30 | "$chronik" produce copied -b "127.0.0.1:$((port + 4))"
  "$chronik" mirror add old copied --keep -c retention.ms=-1
  "$chronik" saved-search save errors found level:error --window 5m
  "$chronik" topic create jobs --partitions 1 -c retention.ms=-1
  seq -f job-%g 10 | produce -t jobs
  "$chronik" group alter q --set share.delivery.count.limit=7
  "$chronik" group reset q --share --topic jobs --to 2
  # The group finishes the jobs at the offsets 2, 3 and 5, so its state has a gap.
  "${PYTHON:-python3}" - <<'END'
import os
from confluent_kafka import AcknowledgeType, ShareConsumer
config = {"bootstrap.servers": os.environ["CHRONIK_BOOTSTRAP_SERVER"], "group.id": "q", "share.acknowledgement.mode": "explicit"}
with ShareConsumer(config) as consumer:
    consumer.subscribe(["jobs"])
    for job in consumer.poll(30):
        consumer.acknowledge(job, AcknowledgeType.ACCEPT if job.offset() in (2, 3, 5) else AcknowledgeType.RELEASE)
    consumer.commit_sync()
END
fi

feature_level=$("$chronik" cluster features 2>/dev/null | awk '/^Feature level/ { print $3 }') || true
if ((feature_level >= 6)); then
  put() { curl -fsS -o /dev/null -X PUT "$CHRONIK_HTTP/$1" -H 'Content-Type: application/json' -d "$2"; }
  policy() { put _ilm/policy/long '{"policy":{"phases":{"delete":{"min_age":"'"$1"'","actions":{"delete":{}}}}}}'; }
  policy 36500d
  fields=$(seq -f '"label%g":{"type":"keyword"},' 600 | tr -d '\n') # too many for search.fields
  put _index_template/wide '{"index_patterns":"wide","template":{"settings":{"lifecycle.name":"long"},
    "mappings":{"properties":{'"$fields"'"client":{"type":"ip"},"message":{"type":"text"}}}}}'
  put wide/_doc/a '{"label600":"Two Words","client":"10.1.2.3","message":"Two Words"}'
  put wide/_doc/b '{"label600":"Two","client":"192.168.0.1","message":"One"}'
  policy 73000d
fi

if ((feature_level >= 7)); then
  "$chronik" topic create docs --partitions 1 -c retention.ms=-1 -c search.enable=true
  for id in kept replaced deleted; do put docs/_doc/$id '{"state":"open"}'; done
  put docs/_doc/replaced '{"state":"paid"}'
  curl -fsS -o /dev/null -X DELETE "$CHRONIK_HTTP/docs/_doc/deleted"
  put docs/_alias/current '{}'

  "$chronik" topic create lines --partitions 1 -c retention.ms=-1 -c search.enable=true -c search.parse=_value:logfmt
  printf 'level=%s ms=%s\n' info 5 error 70 error 900 | produce -t lines

  # An index chunk of a tiered topic ends at a third of the cache, and then follows its records into the object store.
  "$chronik" cluster config set remote.cache.bytes=1048576
  "$chronik" topic create archived --partitions 1 -c retention.ms=-1 -c search.enable=true -c remote.storage.enable=true \
    -c segment.bytes=5000 -c local.retention.bytes=0 -c file.delete.delay.ms=0
  for word in paid failed failed paid paid; do
    seq -f '{"message":"payment '$word' for order %g","pad":"'"$(printf %0100d 0)"'"}' 1000 |
      produce -t archived -z zstd -X batch.num.messages=250
  done

  # No record of the topic matches, so the alert fires whenever the fixture is opened.
  "$chronik" saved-search save silent lines level:fatal --window 5m --below 1
  for _ in $(seq 120); do "$chronik" saved-search describe silent | grep -q firing && break || sleep 1; done
  "$chronik" saved-search describe silent | grep firing
fi

sleep 20 # for compaction, sealing and uploads
if [[ -n ${format3-} ]]; then
  [[ ! -e $dir/log/cold-0/00000000000000000000.log ]] # only the object store has the first records
  "$chronik" backup now
fi
kill $node && wait $node
grep -rq '"sealed"' "$dir/index"
tar -C "$dir" --sort=name --owner=0 --group=0 --numeric-owner -cf - . | gzip -9 >"$archive"
