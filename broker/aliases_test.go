package broker

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/ingest"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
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

// aliasPairs returns the status of a request that lists aliases, and each "index alias" in its response. An index without any is "index ".
func (n *testNode) aliasPairs(path string) (status int, pairs []string) {
	n.t.Helper()
	w := n.askAs("GET", path, "", "")
	var byIndex map[string]json.RawMessage
	if err := json.Unmarshal(w.Body.Bytes(), &byIndex); err != nil {
		n.t.Fatal(err)
	}
	for index, text := range byIndex {
		var listed struct{ Aliases map[string]any }
		if json.Unmarshal(text, &listed) == nil && len(listed.Aliases) == 0 {
			pairs = append(pairs, index+" ")
		}
		for name := range listed.Aliases {
			pairs = append(pairs, index+" "+name)
		}
	}
	slices.Sort(pairs)
	return w.Code, pairs
}

// drawSelection returns a list of names, patterns and exclusions, and the names that it selects.
func drawSelection(r *rand.Rand, names []string) (list, selected []string) {
	for i := range 1 + r.IntN(3) {
		entry := names[r.IntN(len(names))]
		entry = []string{entry, entry[:1] + "*", "*" + entry[1:], "*"}[r.IntN(4)]
		matching := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			matches, _ := path.Match(entry, name)
			return !matches
		})
		selected = slices.DeleteFunc(selected, func(name string) bool { return slices.Contains(matching, name) })
		if i > 0 && strings.Contains(list[0], "*") && r.IntN(2) == 0 {
			entry = "-" + entry
		} else {
			selected = append(selected, matching...)
		}
		list = append(list, entry)
	}
	return list, selected
}

// A removal takes away the selected pairs that existed before its request, and a listing has the selected pairs and nothing else.
func TestAliasesAgreeWithASetOfPairs(t *testing.T) {
	t.Parallel()
	n, r := startNode(t, nil), rand.New(rand.NewPCG(testutil.Seed(t), 0))
	indices, aliases := []string{"x1", "x2", "y1", "y2"}, []string{"a1", "a2", "b1"}
	for _, index := range indices {
		n.expectWeb("", "PUT /"+index, "", 200, "")
	}
	model := map[string]bool{}
	for range 200 {
		before, effective := maps.Clone(model), 0
		var actions []any
		for range 1 + r.IntN(4) {
			if r.IntN(3) > 0 {
				index, name := indices[r.IntN(len(indices))], aliases[r.IntN(len(aliases))]
				actions = append(actions, map[string]any{"add": map[string]any{"index": index, "alias": name}})
				model[index+" "+name] = true
				effective++
				continue
			}
			indexList, someIndices := drawSelection(r, indices)
			aliasList, someAliases := drawSelection(r, aliases)
			actions = append(actions, map[string]any{"remove": map[string]any{"indices": indexList, "aliases": aliasList}})
			removed := 0
			for pair := range before {
				if slices.Contains(someIndices, pair[:2]) && slices.Contains(someAliases, pair[3:]) {
					delete(model, pair)
					removed++
				}
			}
			effective += min(removed, 1)
		}
		body, _ := json.Marshal(map[string]any{"actions": actions})
		if effective == 0 {
			n.expectWeb("", "POST /_aliases", string(body), 404, "aliases_not_found_exception")
		} else {
			n.expectWeb("", "POST /_aliases", string(body), 200, fmt.Sprintf(`"errors":%t`, effective < len(actions)))
		}
		list, selected := drawSelection(r, aliases)
		for names, selected := range map[string][]string{"_all": aliases, strings.Join(list, ","): selected} {
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(pair string) bool { return !slices.Contains(selected, pair[3:]) })
			if _, got := n.aliasPairs("/_alias/" + names); !slices.Equal(got, want) {
				t.Fatalf("after %s, %s lists %q, want %q", body, names, got, want)
			}
			if rows := n.askAs("GET", "/_cat/aliases/"+names+"?format=text", "", "").Body.String(); strings.Count(rows, "\n") != len(want) {
				t.Fatalf("after %s, the table of %s is %q, want %q", body, names, rows, want)
			}
		}
	}
}

func TestAliasRequestsThatCannotApplyAreRejected(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /x1", `{"aliases":{"a":{}}}`, 200, "")
	n.expectWeb("", "PUT /x2", "", 200, "")
	n.expectWeb("", "PUT /x*/_alias/pattern", "", 200, "")
	n.expectWeb("", "GET /_alias/a,b,c*,-d", "", 404, `{"error":"alias [b] missing","status":404,"x1":{"aliases":{"a":{}}}}`)
	n.expectWeb("", "GET /_alias/nothing*", "", 200, "{}")
	n.expectWeb("", "POST /_aliases", swap("missing", "x2"), 404, "no such index [missing]")
	n.expectWeb("", "PUT /a/_alias/b", "", 400, "[a] is an alias")
	n.expectWeb("", "PUT /x*,-x1/_alias/b", "", 400, "cannot exclude")
	for _, indices := range []string{"x1", "*1", "x*,-x1"} {
		n.expectWeb("", "DELETE /"+indices+"/_alias/pattern", "", 400, "cannot be removed in part")
	}
	n.expectWeb("", "POST /_aliases", `{"actions":[{"add":{"index":"x2","alias":"pattern"}},{"remove":{"index":"x*","alias":"pattern"}}]}`, 200, "")
	if _, got := n.aliasPairs("/_alias/pattern"); !slices.Equal(got, []string{"x2 pattern"}) {
		t.Errorf("after a swap from a pattern: %q", got)
	}
}

// The index behind a rollover alias, and an alias, work wherever the name of their topic does.
func TestEveryListedNameWorksInEveryRoute(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.expectWeb("", "PUT /app-000001", `{"aliases":{"app":{"is_write_index":true}}}`, 200, "")
	n.expectWeb("", "PUT /app-000001/_alias/other", "", 200, "")
	n.expectWeb("", "PUT /app/_doc/1?refresh", "{}", 201, "")
	bodies := map[string]string{"_bulk": oneItem, "_mget": `{"ids":["1"]}`, "_msearch": "{}\n{}\n", "_field_caps": `{"fields":"*"}`}
	for _, route := range slices.Concat(elastic.Endpoints(), ingest.Endpoints()) {
		method, pattern, _ := strings.Cut(route, " ")
		if !regexp.MustCompile(`{(index|topics?)}`).MatchString(pattern) || method == "DELETE" {
			continue
		}
		statusOf := func(name string) int {
			url := strings.NewReplacer("{index}", name, "{topics}", name, "{topic}", name, "{id}", "1", "{type}", "t", "{name}", "more").Replace(pattern)
			body := bodies[path.Base(pattern)]
			switch {
			case strings.HasSuffix(url, "/record"):
				url += "?key=1"
			case strings.HasSuffix(url, "/_pit"), strings.HasSuffix(url, "/point_in_time"):
				url += "?keep_alive=1m"
			case body == "" && method != "GET" && !strings.HasSuffix(url, "/rebuild"):
				body = "{}"
			}
			return n.askAs(method, url, "", body).Code
		}
		want := statusOf("app")
		for _, name := range []string{"app-000001", "other"} {
			if got := statusOf(name); got != want && (name != "other" || !strings.HasSuffix(pattern, "{name}")) { // an alias has no aliases
				t.Errorf("%s: %s gets %d, and the topic %d", route, name, got, want)
			}
		}
	}
	n.expectWeb("", "DELETE /_all/_alias/more", "", 200, "")
	n.expectWeb("", "PUT /app-0*/_alias/pattern", "", 200, "")
	const all = `{"app-000001":{"aliases":{"app":{"is_write_index":true},"other":{},"pattern":{}}`
	n.expectWeb("", "GET /_alias", "", 200, all+"}}")
	n.expectWeb("", "GET /app-000001", "", 200, all+`,"mappings":{`)
	n.expectWeb("", "DELETE /app-000001/_alias/other", "", 200, "")

	n.expectWeb("", "PUT /app-000002", "", 200, "")
	n.expectWeb("", "PUT /app-000001/_alias/app", `{"is_write_index":true}`, 200, "")
	for _, request := range []string{"PUT /app-000002/_alias/app", "DELETE /app-000001/_alias/app", "DELETE /app-*/_alias/app"} {
		n.expectWeb("", request, "", 400, "needs no rollover")
	}
}
