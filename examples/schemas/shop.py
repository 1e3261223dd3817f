"""Produces a hundred Avro orders with Confluent's serializer."""

from datetime import datetime
from decimal import Decimal
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

registry = SchemaRegistryClient({"url": "http://127.0.0.1:6092/registry"})
serialize = AvroSerializer(registry, Path("order.avsc").read_text())
producer = Producer({"bootstrap.servers": "127.0.0.1:9092"})

for n in range(100):
    order = {
        "id": n,
        "item": ["kettle", "teapot", "cup"][n % 3],
        "total": Decimal(n * 125) / 100,
        "placed": datetime.now().astimezone(),
    }
    producer.produce("avro-orders", serialize(order, SerializationContext("avro-orders", MessageField.VALUE)))
print(f"produced {100 - producer.flush(30)} orders")
