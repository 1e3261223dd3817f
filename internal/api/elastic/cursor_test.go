package elastic

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index"
)

// pageOf is what the tests read of a response.
type pageOf struct {
	ScrollID string `json:"_scroll_id"`
	PITID    string `json:"pit_id"`
	ID       string
	Hits     struct {
		Total struct{ Value int }
		Hits  []struct {
			Source struct{ MS int } `json:"_source"`
			Sort   json.RawMessage
		}
	}
	Aggregations json.RawMessage
	Chronik      struct {
		Removed     int
		SearchAfter json.RawMessage `json:"search_after"`
	} `json:"_chronik"`
}

func readPage(t *testing.T, h http.Handler, request string) (page pageOf) {
	t.Helper()
	w := do(h, request)
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != http.StatusOK {
		t.Fatalf("%s: status %d, %v: %s", request, w.Code, err, w.Body)
	}
	return page
}

func nextPage(id string) string {
	return "POST /_search/scroll\n" + `{"scroll":"1m","scroll_id":"` + id + `"}`
}

// scrollAll returns the field ms of all hits. between runs after each page.
func scrollAll(t *testing.T, h http.Handler, body string, between func()) (all []int) {
	t.Helper()
	first := readPage(t, h, "POST /logs/_search?scroll=1m\n"+body)
	page := first
	for ; len(page.Hits.Hits) > 0 && len(all) < 100; between() {
		for _, hit := range page.Hits.Hits {
			all = append(all, hit.Source.MS)
		}
		page = readPage(t, h, nextPage(page.ScrollID))
		if page.Hits.Total != first.Hits.Total || page.Aggregations != nil {
			t.Errorf("%s: total %v after %v, aggregations %s", body, page.Hits.Total, first.Hits.Total, page.Aggregations)
		}
	}
	if after := readPage(t, h, nextPage(page.ScrollID)); len(after.Hits.Hits) > 0 {
		t.Errorf("%s: hits after the end", body)
	}
	return all
}

// steps returns the values of ms from first to last.
func steps(first, last, step int) (all []int) {
	for ms := first; ms != last+step; ms += step {
		all = append(all, ms)
	}
	return all
}

// byPartition is the values of ms, one partition after the other.
var byPartition = append(steps(0, 180, 20), steps(10, 190, 20)...)

// grow replaces the topic logs with one that has more records in more partitions, and the same id.
func grow(m *memory) {
	m.topics = nil
	lines := make([]string, 60)
	for i := range lines {
		lines[i] = `{"ms":-1}`
		if offset, partition := i/3, i%3; offset < 10 && partition < 2 {
			lines[i] = fmt.Sprintf(`{"ms":%d}`, 20*offset+10*partition)
		}
	}
	m.add("logs", "level:keyword,msg:text,ms:long,user.id:keyword", 3, lines...)
}

func TestScrollReturnsEveryHitOnce(t *testing.T) {
	for body, want := range map[string][]int{
		`{"size":3}`:               byPartition,
		`{"size":1,"sort":"_doc"}`: byPartition,
		`{"size":7,"sort":[{"ms":"desc"}],"aggs":{"m":{"max":{"field":"ms"}}}}`: steps(190, 0, -10),
		`{"size":2,"query":{"match":{"msg":"full"}}}`:                           steps(0, 160, 40),
		`{"size":2,"sort":"level","query":{"term":{"level":"error"}}}`:          steps(0, 160, 40),
		`{"query":{"term":{"level":"none"}}}`:                                   nil,
	} {
		if got := scrollAll(t, New(testOptions(testMemory(t))), body, func() {}); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", body, got, want)
		}
	}
}

// A later page searches only some of the topics. It is still full, also if those have no match.
func TestScrollOverManyTopics(t *testing.T) {
	m := testMemory(t)
	var want []int
	for day := range 30 {
		var lines []string
		for i := range day % 4 * 3 {
			lines = append(lines, fmt.Sprintf(`{"ms":%d,"rare":%t}`, 100*day+i, day%11 == 1))
			if day%11 == 1 {
				want = append(want, 100*day+i)
			}
		}
		m.add(fmt.Sprintf("day-%02d", day), "ms:long,rare:boolean", 1, lines...)
	}
	h := New(testOptions(m))
	const body = `{"size":4,"sort":["_doc"],"query":{"term":{"rare":true}}}`
	var got []int
	for page := readPage(t, h, "POST /day-*/_search?scroll=1m\n"+body); len(page.Hits.Hits) > 0; page = readPage(t, h, nextPage(page.ScrollID)) {
		if len(page.Hits.Hits) != min(4, len(want)-len(got)) {
			t.Fatalf("a page of %d hits after %v", len(page.Hits.Hits), got)
		}
		for _, hit := range page.Hits.Hits {
			got = append(got, hit.Source.MS)
			if offset := fmt.Sprintf("[%d]", hit.Source.MS%100); string(hit.Sort) != offset {
				t.Errorf("sort values %s, want %s", hit.Sort, offset)
			}
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestScrollIgnoresLaterRecordsAndPartitions(t *testing.T) {
	m := testMemory(t)
	if got := scrollAll(t, New(testOptions(m)), `{"size":6}`, func() { grow(m) }); !slices.Equal(got, byPartition) {
		t.Errorf("hits: %v", got)
	}
}

func TestScrollKeepsItsMeaningOfNow(t *testing.T) {
	o, clock := testOptions(testMemory(t)), now
	o.Now = func() time.Time { return clock }
	const body = `{"size":2,"query":{"range":{"_timestamp":{"gte":"now-10m"}}}}`
	got := scrollAll(t, New(o), body, func() { clock = clock.Add(time.Hour) })
	if !slices.Equal(got, append(steps(100, 180, 20), steps(110, 190, 20)...)) {
		t.Errorf("hits: %v", got)
	}
}

// Clients stop at the first empty page.
func TestScrollSkipsPagesOfRemovedRecords(t *testing.T) {
	m := testMemory(t)
	for _, records := range m.topic("logs").records {
		for i := 1; i < 9; i++ {
			records[i].Key = removedKey
		}
	}
	if got := scrollAll(t, New(testOptions(m)), `{"size":2}`, func() {}); !slices.Equal(got, []int{0, 180, 10, 190}) {
		t.Errorf("hits: %v", got)
	}
}

func TestAPageOfRemovedRecordsLeadsToTheNext(t *testing.T) {
	m := testMemory(t)
	for _, records := range m.topic("logs").records {
		records[0].Key = removedKey
	}
	h := New(testOptions(m))
	const request = "POST /logs/_search\n" + `{"size":2,"sort":"ms"`
	empty := readPage(t, h, request+"}")
	next := readPage(t, h, request+`,"search_after":`+string(empty.Chronik.SearchAfter)+"}")
	if empty.Chronik.Removed != 2 || next.Chronik.Removed != 0 || len(next.Hits.Hits) != 2 || next.Hits.Hits[0].Source.MS != 20 {
		t.Errorf("%+v, then %+v", empty, next)
	}
}

func TestPointInTime(t *testing.T) {
	for sort, want := range map[string][]int{
		`["_shard_doc"]`: byPartition, `[{"_doc":"asc"}]`: steps(0, 190, 10), `[{"ms":"desc"}]`: steps(190, 0, -10),
	} {
		m := testMemory(t)
		h := New(testOptions(m))
		id := readPage(t, h, "POST /logs/_pit?keep_alive=1m").ID
		grow(m)
		var got []int
		for after := ""; len(got) < 100; {
			body := fmt.Sprintf(`{"pit":{"id":%q,"keep_alive":"1m"},"size":3,"sort":%s%s}`, id, sort, after)
			page := readPage(t, h, "POST /_search\n"+body)
			id = page.PITID
			if len(page.Hits.Hits) == 0 {
				break
			}
			for _, hit := range page.Hits.Hits {
				got, after = append(got, hit.Source.MS), `,"search_after":`+string(hit.Sort)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", sort, got, want)
		}
	}
}

func TestEveryPageIsCheckedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*memory)
		status int
	}{
		"permission revoked": {func(m *memory) { m.forbidden = "logs" }, 403},
		"topic deleted":      {func(m *memory) { m.topics = m.topics[1:] }, 404},
		"topic replaced":     {func(m *memory) { m.topics[0].ID[1]++ }, 404},
		"rules changed":      {func(m *memory) { m.topics[0].Config.TimeField = "time" }, 404},
		"partition missing":  {func(m *memory) { m.failure = "no replica is up" }, 503},
	} {
		m := testMemory(t)
		h := New(testOptions(m))
		scroll := readPage(t, h, "GET /logs/_search?scroll=1m&size=1").ScrollID
		pit := readPage(t, h, "POST /logs/_search/point_in_time?keep_alive=1m").PITID
		c.change(m)
		for _, request := range []string{nextPage(scroll), "POST /_search\n" + `{"pit":{"id":"` + pit + `"}}`} {
			if w := do(h, request); w.Code != c.status {
				t.Errorf("%s: %.20s: status %d, want %d: %s", name, request, w.Code, c.status, w.Body)
			}
		}
	}
}

func TestForgedCursors(t *testing.T) {
	m := testMemory(t)
	h := New(testOptions(m))
	logs := `"n":"logs","i":"` + m.topics[0].ID.String() + `"`
	for text, status := range map[string]int{
		`{"v":1,"t":[{` + logs + `,"e":[1]}],"s":{}}`:                        200,
		`{"v":1,"t":[{` + logs + `}],"s":{"u":{"sort":["ms"]},"b":null}}`:    200,
		`{"v":1,"t":[{` + logs + `,"e":[5]}],"s":{"u":{"sort":["ms"]}}}`:     200,
		`{"v":2,"t":[{` + logs + `}],"s":{}}`:                                400,
		`{"v":1,"t":[{` + logs + `}]}`:                                       400,
		`{"v":1,"t":[{` + logs + `,"e":[-1]}],"s":{}}`:                       400,
		`{"v":1,"t":[{` + logs + `}],"s":{"b":{"size":1000000}}}`:            400,
		`{"v":1,"t":[{` + logs + `}],"s":{"u":{"size":[]}}}`:                 400,
		`{"v":1,"t":[{"n":"*"}],"s":{}}`:                                     400,
		`{"v":1,"t":[{"n":"secret"}],"s":{}}`:                                403,
		`{"v":1,"t":[{` + logs + `,"e":[1,1,1]}],"s":{}}`:                    404,
		`{"v":1,"t":[{` + logs + `}],"s":{}}` + strings.Repeat(" ", 800<<10): 400,
	} {
		if w := do(h, nextPage(base64.RawURLEncoding.EncodeToString([]byte(text)))); w.Code != status {
			t.Errorf("%.100s: status %d, want %d: %s", text, w.Code, status, w.Body)
		}
	}
}

func TestReadOnlyKeysCanScroll(t *testing.T) {
	o := testOptions(testMemory(t))
	o.Who = func(*http.Request) (index.Principal, error) { return index.Principal{Scope: "read:logs"}, nil }
	if got := scrollAll(t, New(o), `{"size":15}`, func() {}); len(got) != 20 {
		t.Errorf("hits: %v", got)
	}
}

func TestClustersRejectSniffing(t *testing.T) {
	o := testOptions(testMemory(t))
	o.Brokers = func() []int32 { return []int32{1, 2, 3} }
	for request, status := range map[string]int{
		"GET /_nodes": 200, "GET /_nodes/http": 400, "GET /_cluster/health?wait_for_nodes=3&timeout=0s": 200,
		"GET /_cluster/health?wait_for_nodes=le(2)&timeout=0s": 408,
	} {
		o.Registerer = nil
		if w := do(New(o), request); w.Code != status {
			t.Errorf("%s: status %d, want %d: %s", request, w.Code, status, w.Body)
		}
	}
}

func TestAnIsolatedNodeIsNotHealthy(t *testing.T) {
	o := testOptions(testMemory(t))
	o.Isolated = func() bool { return true }
	if w := do(New(o), "GET /_cluster/health"); !strings.Contains(w.Body.String(), `"status":"red"`) {
		t.Error(w.Body)
	}
}

func TestPointInTimeInMultiSearch(t *testing.T) {
	m := testMemory(t)
	h := New(testOptions(m))
	id := readPage(t, h, "POST /logs/_pit?keep_alive=1m").ID
	grow(m)
	got := do(h, "POST /_msearch?filter_path=responses.hits.total.value\n"+
		fmt.Sprintf("{}\n{\"pit\":{\"id\":%q}}\n{\"index\":\"logs\"}\n{}\n", id)).Body.String()
	if want := `{"responses":[{"hits":{"total":{"value":20}}},{"hits":{"total":{"value":60}}}]}`; strings.TrimSpace(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
