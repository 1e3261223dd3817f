"""The official clients of Elasticsearch and OpenSearch search a topic: CLIENT URL TOPIC RECORDS, one JSON line an operation.

What the topic holds integration/search_test.go says.
"""

import importlib
import json
import re
import sys
import time
import traceback

LIBRARY, URL, TOPIC, TOTAL = *sys.argv[1:4], int(sys.argv[4])
ELASTIC = LIBRARY == "elasticsearch"
HOST = re.sub("//.*@", "//", URL)  # differs with a user and a password in the URL, who then make keys, too
library = importlib.import_module(LIBRARY)
client = library.Elasticsearch(URL, http_compress=True) if ELASTIC else library.OpenSearch([URL], http_compress=True)
LEVEL = {"term": {"level": "error"}}


def check(holds, *got):
    if not holds:
        raise AssertionError(f"unexpected: {got}")


def refused(status, kind, call, **arguments):
    try:
        call(**arguments)
    except (library.ApiError if ELASTIC else library.TransportError) as e:
        check((e.meta.status if ELASTIC else e.status_code) == status and kind in str(e), e)
        return
    raise AssertionError(f"not refused with {status}")


def info():
    check(int(client.info()["version"]["number"].split(".")[0]) >= 8)
    check(client.ping())


def exists():
    check(client.indices.exists(index=TOPIC) and not client.indices.exists(index="nosuch"))


def mapping():
    properties = client.indices.get_mapping(index=TOPIC)[TOPIC]["mappings"]["properties"]
    check(properties["level"]["type"] == "keyword" and properties["user"]["properties"]["id"]["type"] == "keyword", properties)
    caps = client.field_caps(index=TOPIC, fields="@timestamp")
    check(caps["fields"]["@timestamp"]["date"]["searchable"], caps)


def search():
    query = {"bool": {"must": [{"match": {"msg": "disk"}}], "filter": [LEVEL]}}
    body = {"query": query, "size": 3, "sort": [{"n": "desc"}], "track_total_hits": True}
    hits = client.search(index=TOPIC, body=body)["hits"]
    check(hits["total"]["value"] == TOTAL // 4 and len(hits["hits"]) == 3, hits)
    first = hits["hits"][0]
    check(first["_source"]["n"] == TOTAL - 4 and first["fields"]["_key"] == [f"key-{TOTAL - 4}"], first)


def count():
    check(client.count(index=TOPIC, body={"query": LEVEL})["count"] == TOTAL // 4)


def aggregate():
    aggs = {"levels": {"terms": {"field": "level"}, "aggs": {"mean": {"avg": {"field": "n"}}}}}
    most, error = client.search(index=TOPIC, body={"size": 0, "aggs": aggs})["aggregations"]["levels"]["buckets"]
    check(most["key"] == "info" and most["doc_count"] == TOTAL * 3 // 4 and error["mean"]["value"] == TOTAL / 2 - 2, most, error)


def msearch():
    responses = client.msearch(index=TOPIC, body=[{}, {"size": 0, "query": LEVEL}, {"index": "nosuch"}, {"size": 0}])["responses"]
    check(responses[0]["hits"]["total"]["value"] == TOTAL // 4 and responses[1]["status"] == 404, responses)


def pages():
    """Through all records, in a snapshot, as search_after goes."""
    seen, more = set(), {}
    while True:
        page = client.search(index=TOPIC, body={"size": 50, "sort": [{"_timestamp": "asc"}, {"_offset": "asc"}], **more})
        hits = page["hits"]["hits"]
        if not hits:
            break
        seen.update(hit["_id"] for hit in hits)
        more = {"search_after": hits[-1]["sort"], "max_offset": more.get("max_offset", page["_chronik"]["snapshot"])}
    check(len(seen) == TOTAL, len(seen))


def document():
    found = client.get(index=TOPIC, id="0-0")
    check(found["found"] and found["_source"]["level"], found)
    refused(404, "", client.get, index=TOPIC, id="0-999999")


def health():
    check(client.cluster.health(wait_for_status="yellow")["status"] != "red")
    rows = client.cat.indices(index=TOPIC, format="json")
    check(rows[0]["index"] == TOPIC and rows[0]["docs.count"] == str(TOTAL), rows)


def refusals():
    refused(400, "parsing_exception", client.search, index=TOPIC, body={"query": {"more_like_this": {}}})
    refused(404, "index_not_found_exception", client.search, index="nosuch")
    refused(405, "topic erase", client.delete_by_query, index=TOPIC, body={"query": LEVEL})


def keys():
    me = client.security.authenticate()
    check(me["username"] == "alice" and me["authentication_type"] == "realm", me)
    key = client.security.create_api_key(name="python", expiration="1d", metadata={"for": "a test"})
    with library.Elasticsearch(HOST, api_key=key["encoded"]) as other:
        me = other.security.authenticate()
        check(me["username"] == "alice" and me["api_key"]["id"] == key["id"], me)
        check(other.count(index=TOPIC)["count"] == TOTAL)
        found = client.security.get_api_key(id=key["id"])["api_keys"]
        check(len(found) == 1 and found[0]["name"] == "python" and found[0]["metadata"] == {"for": "a test"}, found)
        refused(400, "role_descriptors", client.security.create_api_key, name="less", role_descriptors={"r": {"cluster": []}})
        check(client.security.invalidate_api_key(ids=[key["id"]])["invalidated_api_keys"] == [key["id"]])
        refused(401, "security_exception", other.count, index=TOPIC)
    with library.Elasticsearch(HOST) as nobody:
        refused(401, "security_exception", nobody.count, index=TOPIC)


for operation in (info, exists, mapping, search, count, aggregate, msearch, pages, document, health, refusals, *([keys] if HOST != URL else [])):
    began, out = time.monotonic(), {"op": operation.__name__, "ok": True}
    try:
        operation()
    except Exception as e:  # whatever a library raises is the operation's outcome
        traceback.print_exc()
        out = {**out, "ok": False, "error": f"{type(e).__name__}: {e}"}
    print(json.dumps({**out, "ms": round((time.monotonic() - began) * 1000)}), flush=True)
