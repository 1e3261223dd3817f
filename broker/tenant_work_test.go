package broker

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/raftmeta"
)

// TestTenantWork checks that a tenant at its limits is not indexed and its searches are rejected, that other tenants are
// unaffected, and that a higher limit applies at once.
func TestTenantWork(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.addUser("boss", "right")
	acme, beta := n.addTenant("acme", map[string]int64{raftmeta.LimitIndexMS: 0}), n.addTenant("beta", nil)
	const search = "/t/_search?q=needle"
	says := func(of *testNode, path, text string) func() bool {
		return func() bool { return strings.Contains(of.askWeb(http.MethodGet, path, "").Body.String(), text) }
	}
	limit := func(limits string) {
		if w := n.askWeb(http.MethodPatch, "/v1/tenants/acme", `{"limits":{`+limits+`}}`); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
	}
	for _, of := range []*testNode{acme, beta} {
		of.createTopic("t", 1, "search.enable", "true")
		// Records that precede the opening of an index count as missing until they are indexed.
		until(t, "the index is not open", says(of, search, `"failed":0`))
		of.raw().produce(9, -1, "t", 0, testBatch(t, nil, "needle in hay"))
	}
	until(t, "the tenant without limits is not indexed", says(beta, search, "in hay"))
	if w := acme.askWeb(http.MethodGet, search+"&wait=hw&wait_timeout=1s", ""); !strings.Contains(w.Body.String(), "not indexed yet") {
		t.Errorf("the answer does not say that the index is behind: %s", w.Body)
	}
	until(t, "the metrics do not say whose index is behind", says(n, "/metrics", `chronik_search_lag_records{topic="acme/t"} 1`))
	limit(`"index_ms":500`)
	until(t, "the index does not catch up", says(acme, search, "in hay"))
	until(t, "indexing is not counted", says(n, "/metrics", `chronik_tenant_index_seconds_total{tenant="acme"}`))

	limit(`"search_ms":1`)
	w := acme.askWeb(http.MethodGet, search, "")
	for i := 0; i < 10_000 && w.Code == http.StatusOK; i++ {
		w = acme.askWeb(http.MethodGet, search+"&size=0", "")
	}
	if wait, _ := strconv.Atoi(w.Header().Get("Retry-After")); w.Code != http.StatusTooManyRequests || wait < 1 || !strings.Contains(w.Body.String(), "search_ms") {
		t.Errorf("at the limit: %d %v %s", w.Code, w.Header(), w.Body)
	}
	limit(`"search_ms":0`)
	if !says(acme, "/t/_doc/0-0", "search_ms")() || !says(beta, search, "in hay")() {
		t.Error("the limit does not bind acme's reads of a record, or binds beta")
	}
	limit(`"search_ms":1000`)
	if !says(acme, search, "in hay")() {
		t.Error("a debt outlasts its limit")
	}
}
