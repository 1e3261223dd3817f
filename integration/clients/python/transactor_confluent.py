"""confluent-kafka as a transactor (see transactors_test.go): BOOTSTRAP ID."""

import sys
from contextlib import closing

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

from scenario import login

bootstrap, ID = sys.argv[1:]
common = {"bootstrap.servers": bootstrap}
if who := login():
    common |= {"security.protocol": "SASL_SSL", "ssl.ca.location": who["CA"], "sasl.mechanisms": "SCRAM-SHA-512",
               "sasl.username": who["User"], "sasl.password": who["Password"]}
producers: dict[str, Producer] = {}


def join(group: str, topic: str) -> Consumer:
    consumer = Consumer(common | {"group.id": group, "isolation.level": "read_committed", "auto.offset.reset": "earliest",
                                  "enable.auto.commit": False})
    consumer.subscribe([topic])
    return consumer


def take(consumer: Consumer, count: str) -> list[Message]:
    records = consumer.consume(int(count))
    for record in records:
        if record.error():
            raise KafkaException(record.error())
    return records


def obey(words: list[str]) -> str:
    producer = producers.get(words[1])
    match words:
        case ["init", name]:
            producers[name] = Producer(common | {"transactional.id": ID})
            producers[name].init_transactions()
        case ["write", _, value, *topics]:
            producer.begin_transaction()
            for topic in topics:
                producer.produce(topic, value)
            producer.flush()
        case ["copy", _, source, target, count]:
            with closing(join(ID, source)) as consumer:
                records = take(consumer, count)
                producer.begin_transaction()
                for record in records:
                    producer.produce(target, record.value().upper())
                producer.flush()
                producer.send_offsets_to_transaction([TopicPartition(source, 0, records[-1].offset() + 1)], consumer.consumer_group_metadata())
        case ["commit", _]:
            producer.commit_transaction()
        case ["abort", _]:
            producer.abort_transaction()
        case ["read", topic, count]:
            with closing(join(ID + "-reader", topic)) as consumer:
                return " ".join(record.value().decode() for record in take(consumer, count))
        case _:
            raise ValueError(words)
    return ""


for line in sys.stdin:
    try:
        print("ok", obey(line.split()), flush=True)
    except KafkaException as e:
        print("error", repr(e), flush=True)
