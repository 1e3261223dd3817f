package broker

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
)

func swap(from, to string) string {
	return fmt.Sprintf(`{"actions":[{"remove":{"index":%q,"alias":"products"}},{"add":{"index":%q,"alias":"products"}}]}`, from, to)
}

func TestAliases(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /x1", `{"aliases":{"products":{"is_write_index":true},"all":{}}}`, 200, `"index":"x1"`)
	n.expectWeb("", "PUT /_index_template/t", `{"index_patterns":"x*","template":{"aliases":{"all":{},"{index}-read":{}}}}`, 200, "")
	n.expectWeb("", "GET /_index_template/t", "", 200, `"aliases":{"all":{},"{index}-read":{}}`)
	n.expectWeb("", "PUT /products/_doc/a?refresh", `{"in":1}`, 201, `"_index":"x1"`)
	n.expectWeb("", "PUT /x2/_doc/a?refresh", `{"in":2}`, 201, "")
	n.expectWeb("", "GET /products/_doc/a", "", 200, `"_index":"x1"`)
	n.expectWeb("", "GET /all/_doc/a", "", 400, "more than one index")
	n.expectWeb("", "PUT /all/_doc/a", "{}", 400, "no write index")
	for names, count := range map[string]int{"products": 1, "all": 2, "al*": 2, "all,products,x1": 2, "all,-products": 1, "x2-read": 1} {
		n.expectCount(names, "*", count)
	}
	n.expectWeb("", "GET /_alias/products", "", 200, `{"x1":{"aliases":{"products":{"is_write_index":true}}}}`)
	n.expectWeb("", "GET /x2/_alias", "", 200, `{"x2":{"aliases":{"all":{},"x2-read":{}}}}`)
	n.expectWeb("", "GET /x2", "", 200, `"aliases":{"all":{},"x2-read":{}}`)
	n.expectWeb("", "HEAD /products", "", 200, "")
	n.expectWeb("", "HEAD /x2/_alias/products", "", 404, "")
	n.expectWeb("", "GET /_cat/aliases/all?format=json&h=alias,index", "", 200, `[{"alias":"all","index":"x1"},{"alias":"all","index":"x2"}]`)
	n.expectWeb("", "GET /_resolve/index/all", "", 200, `{"aliases":[{"name":"all","indices":["x1","x2"]}],"data_streams":[],"indices":[]}`)

	for body, reason := range map[string]string{
		swap("x1", "missing"): "no such index",
		`{"actions":[{"remove":{"index":"x2","alias":"products"}}]}`:                    "aliases_not_found_exception",
		`{"actions":[{"add":{"index":"x2","alias":"x1"}}]}`:                             "an index with that name exists",
		`{"actions":[{"add":{"index":"x2","alias":"products","is_write_index":true}}]}`: "more than one write index",
		`{"actions":[{"add":{"index":"x2","alias":"some","filter":{"match_all":{}}}}]}`: "filter",
		`{"actions":[{"remove_index":{"index":"x1"}}]}`:                                 "DELETE /{index}",
	} {
		if w := n.askAs("POST", "/_aliases", "", body); w.Code/100 != 4 || !strings.Contains(w.Body.String(), reason) {
			t.Errorf("%s: %d %s, want %s", body, w.Code, w.Body, reason)
		}
	}
	n.expectWeb("", "PUT /products", "", 400, "is an alias")
	n.expectWeb("", "DELETE /products", "", 400, "is an alias")
	n.expectCount("products", "in:1", 1)

	// A deleted topic does not return to its aliases, but a pattern takes in new ones.
	n.expectWeb("", "PUT /x*/_alias/pattern", "", 200, "")
	n.expectWeb("", "DELETE /x1", "", 200, "")
	n.expectWeb("", "PUT /x1/_doc/b?refresh", "{}", 201, "")
	n.expectWeb("", "GET /products/_count", "", 404, "")
	n.expectCount("pattern", "*", 2)
	n.expectWeb("", "DELETE /_all/_alias/*", "", 200, "")
	n.expectWeb("", "GET /_cat/aliases?format=json", "", 200, "[]")
}

func TestAliasSwapIsAtomic(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /x1/_doc/a?refresh", "{}", 201, "")
	n.expectWeb("", "PUT /x2/_doc/a?refresh", "{}", 201, "")
	n.expectWeb("", "PUT /x1/_alias/products", "", 200, "")
	var all sync.WaitGroup
	for _, to := range []string{"x1", "x2"} {
		all.Go(func() {
			for range 30 {
				n.expectWeb("", "POST /_aliases", swap("*", to), 200, "")
			}
		})
		all.Go(func() {
			for range 100 {
				n.expectCount("products", "*", 1)
			}
		})
	}
	all.Wait()
}

func TestAliasGrantsNoPermission(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("alice", "right")
	n.expectWeb("", "PUT /secret", `{"aliases":{"products":{}}}`, 200, "")
	n.expectWeb("", "PUT /secret/_doc/a?refresh", "{}", 201, "")
	n.stop()
	n.options.Config = map[string]string{"chronik.security": "enforcing", "super.users": "User:root"}
	n.start()
	alice := basic("alice")
	for _, request := range []string{
		"GET /products/_search", "GET /prod*/_search", "GET /products/_doc/a", "PUT /products/_doc/a", "GET /_alias", "GET /_alias/products",
		"GET /_cat/aliases", "GET /_resolve/index/*", "GET /products", "GET /products/_mapping", "DELETE /*/_alias/products",
	} {
		method, path, _ := strings.Cut(request, " ")
		body := map[string]string{"PUT": "{}"}[method]
		if w := n.askAs(method, path, alice, body); strings.Contains(w.Body.String(), "secret") || method != "GET" && w.Code != 403 {
			t.Errorf("%s: %d %s", request, w.Code, w.Body)
		}
	}
	n.allow(kafka.Right{Operation: acl.Read, Kind: acl.Topic}, kafka.Right{Operation: acl.Create, Kind: acl.Topic})
	n.expectWeb(alice, "GET /products/_alias", "", 200, "secret")
	n.expectWeb(alice, "PUT /secret/_alias/mine", "", 403, "ALTER_CONFIGS")
	n.expectWeb(alice, "PUT /*/_alias/mine", "", 403, "ALTER_CONFIGS")
}

func TestEveryNodeSeesAnAcknowledgedSwap(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	for _, topic := range []string{"x0", "x1"} {
		nodes[0].expectWeb("", "PUT /"+topic+"/_doc/a?refresh", "{}", 201, "")
	}
	for i := range 12 {
		to := fmt.Sprint("x", i%2)
		nodes[i%3].expectWeb("", "POST /_aliases", swap("*", to), 200, "")
		if next := nodes[(i+1)%3]; i < 6 {
			next.expectWeb("", "POST /products/_doc", "{}", 201, `"_index":"`+to)
		} else {
			next.expectWeb("", "GET /products/_count", "", 200, `"topic":"`+to)
		}
	}
}

// A name selects the same topics in the URL and in a query on _index, whichever node has the index.
func TestIndexFieldMatchesAliases(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, map[string]string{"default.replication.factor": "1"})
	for _, topic := range []string{"x1", "x2", "y"} {
		nodes[0].expectWeb("", "PUT /"+topic+"/_doc/a?refresh", "{}", 201, "")
	}
	nodes[0].expectWeb("", "PUT /x1/_alias/products", "", 200, "")
	nodes[0].expectWeb("", "PUT /x*/_alias/both", "", 200, "")
	for _, n := range nodes {
		for name, count := range map[string]int{"products": 1, "prod*": 1, "both": 2, "x2": 1, "other*": 0} {
			n.expectCount(name, "*", count)
			n.expectCount("x*,y", "_index:"+name, count)
			n.expectCount("x*,y", "NOT _index:"+name, 3-count)
			body := fmt.Sprintf(`{"size":0,"aggs":{"a":{"filter":{"wildcard":{"_index":%q}}}}}`, name)
			n.expectWeb("", "POST /x*,y/_search", body, 200, fmt.Sprintf(`"a":{"doc_count":%d}`, count))
		}
	}
}
