package differential

import (
	"flag"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var (
	dataSets = flag.Int("sets", 20, "data sets of TestAgainstOpenSearch")
	searches = flag.Int("searches", 500, "searches of each data set")
)

// answer is the outcome of a search and its next page, or the reason why it was rejected.
type answer struct {
	pages    list
	rejected string
	status   int
	found    bool // the query has hits
}

func (i index) search(t *testing.T, s Search, body string) (a answer) {
	t.Helper()
	for {
		var response obj
		a.status, response = i.send(t, "POST /_search", body)
		if a.status != http.StatusOK {
			cause := response["error"].(obj)
			if roots, _ := cause["root_cause"].(list); len(roots) > 0 {
				cause = roots[0].(obj)
			}
			a.rejected = fmt.Sprint(cause["type"], ": ", cause["reason"])
			return a
		}
		if number(response["_shards"].(obj)["failed"]) != 0 || response["timed_out"] != false {
			t.Fatalf("%s: incomplete: %.500s", body, marshal(response))
		}
		a.found = a.found || number(response["hits"].(obj)["total"].(obj)["value"]) > 0
		body = nextPage(t, body, response, s.Paged)
		a.pages = append(a.pages, outcome(response, s.Ordered))
		if body == "" || len(a.pages) == 2 {
			return a
		}
	}
}

// nextPage returns the search for what follows the hits, or the first composite aggregation. It is empty at the end.
func nextPage(t *testing.T, body string, response obj, paged bool) string {
	request, err := decode([]byte(body))
	if err != nil {
		t.Fatal(err)
	}
	if hits := response["hits"].(obj)["hits"].(list); paged && len(hits) > 0 {
		request["search_after"] = hits[len(hits)-1].(obj)["sort"]
		return marshal(request)
	}
	aggs, _ := response["aggregations"].(obj)
	for _, name := range slices.Sorted(maps.Keys(aggs)) {
		if after := aggs[name].(obj)["after_key"]; after != nil {
			request["aggs"].(obj)[name].(obj)["composite"].(obj)["after"] = after
			return marshal(request)
		}
	}
	return ""
}

// tally counts the outcomes of searches.
type tally map[string]int

var particulars = regexp.MustCompile(`\[.*\]|".*"|\d+`)

func (n tally) reject(by, reason string) {
	n[by]++
	n[fmt.Sprintf("%s: %.110s", by, particulars.ReplaceAllString(reason, "_"))]++
}

func (n tally) String() string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(n)) {
		fmt.Fprintf(&b, "\n%6d %s", n[key], key)
	}
	return b.String()
}

// compareLayouts compares the results of two layouts. Either may reject a search that does not fit the types of the
// fields that it has indexed.
func (n tally) compareLayouts(t *testing.T, s Search, l layout, got, want answer) {
	t.Helper()
	if got.status >= 500 || want.status >= 500 {
		t.Errorf("%s: %s%s", s.Body, got.rejected, want.rejected)
	}
	if want.rejected != "" {
		n["layouts: rejected by the default layout"]++
		return
	}
	if got.rejected != "" {
		n.reject("layouts: rejected by another layout", got.rejected)
		return
	}
	n["layouts: compared"]++
	if d := (comparison{}).diff("", got.pages, want.pages); d != "" {
		n["layouts: DIFFERENT"]++
		t.Errorf("layout %s differs from the default at %s\n%s", l.name, d, s.Body)
	}
}

func (n tally) compareWithReference(t *testing.T, s Search, got, want answer) {
	t.Helper()
	n["searches"]++
	switch {
	case want.rejected != "":
		n.reject("skipped, rejected by OpenSearch", want.rejected)
		return
	case got.rejected != "":
		n.reject("rejected by Chronik", got.rejected)
		t.Logf("rejected: %s\n%s", got.rejected, s.Body)
		return
	}
	n["compared"]++
	c := comparison{rules: map[Rule]bool{}}
	if d := c.diff("", got.pages, want.pages); d != "" {
		n["DIFFERENT"]++
		t.Errorf("differs from OpenSearch at %s\n%s", d, s.Body)
		return
	}
	n["agreed"]++
	if got.found {
		n["agreed, with hits"]++
	}
	rules := slices.AppendSeq(slices.Clone(s.Rules), maps.Keys(c.rules))
	if len(rules) == 0 {
		n["agreed, without any rule"]++
	}
	for _, rule := range rules {
		n["agreed, with the rule: "+string(rule)]++
	}
}

// eachDataSet runs a test for several seeds in parallel, and logs and returns the sum of their tallies.
func eachDataSet(t *testing.T, sets int, test func(t *testing.T, seed uint64, n tally)) tally {
	first, tallies, sum := testutil.Seed(t), make([]tally, sets), tally{}
	t.Run("seed", func(t *testing.T) {
		for i := range tallies {
			tallies[i] = tally{}
			t.Run(fmt.Sprint(first+uint64(i)), func(t *testing.T) {
				t.Parallel()
				test(t, first+uint64(i), tallies[i])
			})
		}
	})
	for _, n := range tallies {
		for key, count := range n {
			sum[key] += count
		}
	}
	t.Log(sum)
	return sum
}

// Each search goes to OpenSearch, to the default layout and to one of the others.
func TestAgainstOpenSearch(t *testing.T) {
	url := startOpenSearch(t)
	node := startChronik(t)
	n := eachDataSet(t, *dataSets, func(t *testing.T, seed uint64, n tally) {
		data := NewData(seed, 400, seed%4 == 0)
		reference, documents := loadReference(t, url, data.Documents)
		n["documents"] += len(data.Documents)
		n["documents that OpenSearch rejected"] += len(data.Documents) - len(documents)
		if len(documents) < len(data.Documents)*8/10 || documents[0] != data.Documents[0] {
			t.Fatalf("OpenSearch accepted only %d documents, or not the first", len(documents))
		}
		var topics []index
		for _, l := range layouts {
			topics = append(topics, node.load(t, seed, l, documents))
		}
		for i := range *searches {
			s, other := data.Search(), 1+i%(len(layouts)-1)
			got := topics[0].search(t, s, s.Body)
			n.compareWithReference(t, s, got, reference.search(t, s, s.Reference))
			n.compareLayouts(t, s, layouts[other], topics[other].search(t, s, s.Body), got)
		}
	})
	if n["rejected by Chronik"] > n["searches"]/100 || n["compared"] < n["searches"]*9/10 {
		t.Error("too many searches were rejected")
	}
}

// Unlike TestAgainstOpenSearch, this has the documents and the searches that OpenSearch would reject.
func TestLayoutsAgree(t *testing.T) {
	sets, each := 1, 100
	if testutil.Full() {
		sets, each = (*dataSets+9)/10, *searches
	}
	node := startChronik(t)
	n := eachDataSet(t, sets, func(t *testing.T, seed uint64, n tally) {
		data := NewData(seed, 100, seed%4 == 0)
		var topics []index
		for _, l := range layouts {
			topics = append(topics, node.load(t, seed, l, data.Documents))
		}
		for i := range each {
			s := []func() Search{data.Search, data.FreeSearch}[i%2]()
			want := topics[0].search(t, s, s.Body)
			for at := 1; at < len(layouts); at++ {
				n.compareLayouts(t, s, layouts[at], topics[at].search(t, s, s.Body), want)
			}
		}
	})
	if all := sets * each * (len(layouts) - 1); n["layouts: compared"] < all*7/10 {
		t.Error("too many searches were rejected")
	}
}
