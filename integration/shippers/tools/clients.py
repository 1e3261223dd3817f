"""Drives the Python tools against a node. Usage: clients.py TOOL URL LINES"""

import logging
import sys


def expect(what: str, got: object, want: object) -> None:
    if got != want:
        sys.exit(f"{what}: got {got!r:.300}, want {want!r:.300}")


def load(url: str, topic: str, lines: int) -> None:
    from elasticsearch import Elasticsearch, helpers

    client = Elasticsearch(url)
    documents = (
        {"_index": topic, "n": n, "level": "error" if n % 10 == 0 else "info", "message": "shipped by python"}
        for n in range(lines)
    )
    expect("bulk", helpers.bulk(client, documents), (lines, []))
    client.indices.refresh(index=topic)


def elasticsearch_py(url: str, lines: int) -> None:
    from elasticsearch import Elasticsearch, helpers
    from elasticsearch.dsl import Document, Search

    load(url, "python", lines)
    client = Elasticsearch(url)
    expect("scan", sorted(hit["_source"]["n"] for hit in helpers.scan(client, index="python")), list(range(lines)))
    errors = {"query": {"match": {"level": "error"}}, "sort": [{"n": "desc"}]}
    ordered = helpers.scan(client, index="python", query=errors, size=70, preserve_order=True)
    expect("ordered scan", [hit["_source"]["n"] for hit in ordered], list(range(0, lines, 10))[::-1])
    paged = Search(using=client, index="python").extra(size=300).iterate()
    expect("iterate", sorted(hit.n for hit in paged), list(range(lines)))
    expect("reindex", helpers.reindex(client, "python", "python-copy"), (lines, 0))
    created = client.index(index="single", document={"n": 1})
    expect("mget", client.mget(index="single", ids=[created["_id"]])["docs"][0]["_source"], {"n": 1})

    class Order(Document):
        state: str

        class Index:
            name = "orders"

    Order.init(using=client)
    actions = [{"_index": "orders", "_id": n, "state": "open"} for n in range(lines)]
    for _ in range(2):
        expect("bulk", helpers.bulk(client, actions), (lines, []))
    expect("bulk delete", helpers.bulk(client, [{"_op_type": "delete", "_index": "orders", "_id": 0}]), (1, []))
    order = Order.get("1", using=client)
    assert order is not None
    order.state = "paid"
    order.save(using=client)
    order.save(using=client, refresh=True)
    expect("saved", [hit.meta.id for hit in Order.search(using=client).query("match", state="paid")], ["1"])
    order.delete(using=client, refresh=True)
    expect("count", Order.search(using=client).count(), lines - 2)


def opensearch_logger(url: str, lines: int) -> None:
    from opensearch_logger import OpenSearchHandler

    logger = logging.getLogger("shipper")
    handler = OpenSearchHandler(hosts=[url])
    logger.addHandler(handler)
    for n in range(lines):
        logger.warning("shipped by opensearchlogger", extra={"n": n})
    handler.close()


def eland(url: str, lines: int) -> None:
    import eland as ed

    load(url, "frames", lines)
    frame = ed.DataFrame(url, "frames")
    expect("rows", len(frame), lines)
    expect("head", ed.eland_to_pandas(frame.head(3))["n"].tolist(), [0, 1, 2])
    chosen = frame[(frame["n"] >= 100) & (frame["level"] == "error")]
    expect("filter", sorted(ed.eland_to_pandas(chosen)["n"]), list(range(100, lines, 10)))
    expect("max", frame["n"].max(), lines - 1)
    expect("describe", frame[["n"]].describe()["n"]["mean"], (lines - 1) / 2)
    expect("nunique", frame.nunique()["level"], 2)
    expect("groupby", frame[["level", "n"]].groupby("level").min()["n"].to_dict(), {"error": 0, "info": 1})


if __name__ == "__main__":
    tools = {"elasticsearch-py": elasticsearch_py, "opensearch-logger": opensearch_logger, "eland": eland}
    tools[sys.argv[1]](sys.argv[2], int(sys.argv[3]))
