"""A shop that takes orders, bills them, and sends again those that could not be billed."""

import argparse
import json
from collections.abc import Iterable
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from elasticsearch import Elasticsearch

KAFKA = {"bootstrap.servers": "127.0.0.1:9092"}
SEARCH = "http://127.0.0.1:6092"


def send(topic: str, orders: Iterable[dict[str, Any]]) -> None:
    """Returns when the broker has all of them."""
    producer = Producer({**KAFKA, "enable.idempotence": True, "message.timeout.ms": 30_000})
    results: list[KafkaError | None] = []
    for order in orders:
        producer.produce(topic, json.dumps(order), order["id"], on_delivery=lambda error, _: results.append(error))
    producer.flush()
    for error in filter(None, results):
        raise KafkaException(error)
    print(f"sent {len(results)} to {topic}")


def bill(count: int, currencies: list[str]) -> None:
    consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["shop-orders"])
    try:
        records = consumer.consume(count, timeout=30)
        failed = []
        for record in records:
            if record.error():
                raise KafkaException(record.error())
            order = json.loads(record.value())
            if order["currency"] not in currencies:
                # In the search API a record is called PARTITION-OFFSET.
                where = f"{record.partition()}-{record.offset()}"
                failed.append({"id": order["id"], "why": f"unknown currency {order['currency']}", "record": where})
        if failed:
            send("shop-failures", failed)
        if records:
            consumer.commit(asynchronous=False)  # last: after a crash orders come twice, and none is missed
        print(f"billed {len(records) - len(failed)} of {len(records)}")
    finally:
        consumer.close()


def replay(query: str) -> None:
    search = Elasticsearch(SEARCH)
    hits = search.search(index="shop-failures", q=query, size=1000, allow_partial_search_results=False)["hits"]["hits"]
    send("shop-orders", (search.get(index="shop-orders", id=hit["_source"]["record"])["_source"] for hit in hits))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("order").add_argument("count", type=int)
    billing = commands.add_parser("bill")
    billing.add_argument("count", type=int)
    billing.add_argument("currencies", nargs="+")
    commands.add_parser("replay").add_argument("query")
    args = parser.parse_args()
    if args.command == "order":
        send("shop-orders", ({"id": f"order-{n}", "currency": "CHF" if n == 42 else "EUR"} for n in range(args.count)))
    elif args.command == "bill":
        bill(args.count, args.currencies)
    else:
        replay(args.query)


if __name__ == "__main__":
    main()
