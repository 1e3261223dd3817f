"""One member of a group: BOOTSTRAP NAME PROTOCOL [GROUP [explicit]]. See groupMember in consumer_members_test.go."""

import select
import sys
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, TopicPartition


def say(what: str) -> Callable[[Consumer, list[TopicPartition]], None]:
    def callback(_: Consumer, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            print(what, p.partition, 0, flush=True)

    return callback


def main(bootstrap: str, name: str, protocol: str, group: str = "", store: str = "auto") -> None:
    config = {"bootstrap.servers": bootstrap, "group.id": group or name, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 300}
    if protocol == "consumer":
        config["group.protocol"] = "consumer"
    else:
        config |= {"group.protocol": "classic", "partition.assignment.strategy": protocol, "heartbeat.interval.ms": 200}
    # While it closes, librdkafka stores the offsets of prefetched transaction markers, and so skips the records before them.
    config["enable.auto.offset.store"] = store == "auto"
    consumer = Consumer(config)
    consumer.subscribe([name], on_assign=say("assigned"), on_revoke=say("revoked"), on_lost=say("lost"))
    while not select.select([sys.stdin], [], [], 0)[0]:
        record = consumer.poll(0.1)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        print("read", record.partition(), record.offset(), flush=True)
        if store != "auto":
            consumer.store_offsets(record)
    consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
