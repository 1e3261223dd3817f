"""One container stands in for Kafka, a schema registry and Elasticsearch."""

from collections.abc import Iterator
from typing import NamedTuple

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from elasticsearch import Elasticsearch
from testcontainers.core.container import DockerContainer
from testcontainers.core.wait_strategies import LogMessageWaitStrategy


class Chronik(NamedTuple):
    kafka: str  # the address for Kafka clients
    url: str  # for Elasticsearch clients; the schema registry is under /registry


@pytest.fixture(scope="session")
def chronik() -> Iterator[Chronik]:
    command = [
        "serve",
        "--data-dir=/data",
        "--http-listen=0.0.0.0:6092",
        "--listener=TEST=0.0.0.0:9094 auth=optional",
        "--advertise-file=/data/advertise",
        "--set=group.initial.rebalance.delay.ms=0",
    ]
    container = DockerContainer("chronik:dev").with_command(command).with_exposed_ports(9094, 6092)
    with container.waiting_for(LogMessageWaitStrategy("chronik ready")) as node:
        # The mapped port is known only now. The node reads it from the file, and tells it to Kafka clients.
        host = node.get_container_host_ip()
        kafka = f"{host}:{node.get_exposed_port(9094)}"
        node.copy_into_container(f"TEST={kafka}\n".encode(), "/data/advertise", 0o644)
        LogMessageWaitStrategy("listener is open").wait_until_ready(node)
        yield Chronik(kafka, f"http://{host}:{node.get_exposed_port(6092)}")


def test_order_is_consumed_and_found(chronik: Chronik) -> None:
    config = {"bootstrap.servers": chronik.kafka}
    admin = AdminClient(config)
    admin.create_topics([NewTopic("orders", config={"search.enable": "true"})])["orders"].result()

    registry = SchemaRegistryClient({"url": f"{chronik.url}/registry"})
    schema = '{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}'
    order, context = {"item": "blue kettle"}, SerializationContext("orders", MessageField.VALUE)
    producer = Producer(config)
    producer.produce("orders", AvroSerializer(registry, schema)(order, context))
    assert producer.flush(30) == 0

    consumer = Consumer(config | {"group.id": "shop", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    record = consumer.poll(30)
    consumer.close()
    assert record is not None
    assert AvroDeserializer(registry)(record.value(), context) == order

    search = Elasticsearch(chronik.url)
    search.indices.refresh(index="orders")
    hits = search.search(index="orders", query={"match": {"item": "kettle"}})["hits"]["hits"]
    assert [hit["_source"] for hit in hits] == [order]
