"""aiokafka as a transactor (see transactors_test.go): BOOTSTRAP ID."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRecord, TopicPartition
from aiokafka.errors import KafkaError
from aiokafka.helpers import create_ssl_context

from scenario import login

bootstrap, ID = sys.argv[1:]
common = {"bootstrap_servers": bootstrap}
if who := login():
    common |= {"security_protocol": "SASL_SSL", "ssl_context": create_ssl_context(cafile=who["CA"]),
               "sasl_mechanism": "SCRAM-SHA-512", "sasl_plain_username": who["User"], "sasl_plain_password": who["Password"]}
producers: dict[str, AIOKafkaProducer] = {}


async def take(group: str, topic: str, count: str) -> list[ConsumerRecord]:
    async with AIOKafkaConsumer(topic, group_id=group, isolation_level="read_committed", auto_offset_reset="earliest",
                                enable_auto_commit=False, **common) as consumer:
        return [await consumer.getone() for _ in range(int(count))]


async def obey(words: list[str]) -> str:
    producer = producers.get(words[1])
    match words:
        case ["init", name]:
            producers[name] = AIOKafkaProducer(transactional_id=ID, **common)
            await producers[name].start()
        case ["write", _, value, *topics]:
            await producer.begin_transaction()
            for topic in topics:
                await producer.send_and_wait(topic, value.encode())
        case ["copy", _, source, target, count]:
            records = await take(ID, source, count)
            await producer.begin_transaction()
            for record in records:
                await producer.send_and_wait(target, record.value.upper())
            await producer.send_offsets_to_transaction({TopicPartition(source, 0): records[-1].offset + 1}, ID)
        case ["commit", _]:
            await producer.commit_transaction()
        case ["abort", _]:
            await producer.abort_transaction()
        case ["read", topic, count]:
            return " ".join(record.value.decode() for record in await take(ID + "-reader", topic, count))
        case _:
            raise ValueError(words)
    return ""


async def main() -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        try:
            print("ok", await obey(line.split()), flush=True)
        except KafkaError as e:
            print("error", repr(e), flush=True)


asyncio.run(main())
