package broker

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// shows waits until a response has a part, and has or lacks a warning.
func (n *testNode) shows(route, body, part, warning string, warns bool) {
	n.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	var got string
	defer func() {
		if n.t.Failed() {
			n.t.Logf("the last response of node %d: %s", n.b.nodeID, got)
		}
	}()
	until(n.t, fmt.Sprintf("%s lacks %s, or its warning is not %t", route, part, warns), func() bool {
		got = n.askWeb(method, path, body).Body.String()
		return strings.Contains(got, part) && strings.Contains(got, warning) == warns
	})
}

// evaluates saves a search under new names until an evaluation has a part, because the next one of a search takes a minute.
func (n *testNode) evaluates(topic, query, part string) {
	n.t.Helper()
	until(n.t, fmt.Sprintf("the saved search for %q in %s does not show %s", query, topic, part), func() bool {
		path, got := fmt.Sprint("/v1/searches/", time.Now().UnixNano()), ""
		n.expectWeb("", "PUT "+path, fmt.Sprintf(`{"topics":[%q],"query":%q,"window":"1h"}`, topic, query), http.StatusOK, "")
		until(n.t, "the search is not evaluated", func() bool {
			got = n.askWeb(http.MethodGet, path, "").Body.String()
			return strings.Contains(got, `"time":`)
		})
		return strings.Contains(got, part)
	})
}

func TestEveryReadOfAMirrorReportsMissingSchemas(t *testing.T) {
	t.Parallel()
	const warning = "schema import"
	framed := string(schemaid.Prefix(200)) + "\x02a"
	s := newMirrorSite(t, 3)
	for topic, record := range map[string]string{"values": "k=" + framed, "keys": framed + "=v", "raw": framed + "=" + framed} {
		s.source.createTopic(topic, 1)
		s.source.writeKeyed(topic, record)
	}
	s.add(`"topics":"raw","configs":{"search.enable":"true","search.key.raw":"true"}`)
	s.add(`"topics":".*","configs":{"search.enable":"true"}`)
	s.awaitCopy("values")
	s.awaitCopy("keys")
	s.evaluates("values", "a", warning)
	s.evaluates("keys", "_key:a", warning)
	s.evaluates("keys", "v", `"count":1`)
	for _, missing := range []bool{true, false} {
		if !missing {
			for _, subject := range []string{"values-value", "keys-key", "raw-value"} {
				s.importSchema(subject, 200, `"string"`)
			}
		}
		for _, n := range s.nodes {
			n.shows("GET /values/_search?size=0", "", `"value":1,`, warning, missing)
			n.shows("GET /values/_count", "", `"count":1`, warning, missing)
			n.shows("GET /keys/_count?q=v", "", `"count":1`, warning, false)
			n.shows("GET /keys/_count?q=_key.id:7", "", `"count":0`, warning, missing)
			n.shows("POST /keys/_count", `{"query":{"multi_match":{"query":"b","fields":["_k*"]}}}`, `"count":0`, warning, missing)
			n.shows("GET /keys/_doc/a", "", fmt.Sprint(`"found":`, !missing), warning, missing)
			n.shows("POST /keys/_mget", `{"ids":["a"]}`, fmt.Sprint(`"found":`, !missing), warning, missing)
			n.shows("GET /v1/topics/keys/record?key=a", "", map[bool]string{true: "no record has", false: `"offset"`}[missing], warning, missing)
		}
	}
	s.evaluates("values", "a", `"count":1`)

	byBytes := "GET /v1/topics/%s/record?key_hex=" + hex.EncodeToString([]byte(framed))
	encoded := base64.StdEncoding.EncodeToString([]byte(framed))
	s.shows("GET /raw/_count?q=a", "", `"count":1`, warning, false)
	s.shows("GET /raw/_count?q=_key:a", "", `"count":0`, warning, false)
	s.shows(fmt.Sprintf(byBytes, "raw"), "", encoded, warning, false)
	s.shows(fmt.Sprintf(byBytes, "keys"), "", `"key":"a"`, "decode to the same text", true)
	s.alterTopic("keys", "search.key.raw", "true")
	s.shows("GET /keys/_count?q=_key:a", "", `"partial":false`, `"count":1`, false)
	s.shows(fmt.Sprintf(byBytes, "keys"), "", encoded, "warnings", false)
}

func TestEveryReadOfAMirrorDoubtsTheSchemaOfAnotherTopic(t *testing.T) {
	t.Parallel()
	subjects := map[string]string{"a": "a-value", "b": "b-Order", "c": "Order"}
	s := newMirrorSite(t, 3)
	s.importSchema("other-value", 1, avroOrder(""))
	for topic := range subjects {
		s.source.createTopic(topic, 1)
		s.source.writeKeyed(topic, "k="+avroString(1, "tea"))
	}
	s.source.createTopic("unlike", 1)
	s.source.writeKeyed("unlike", "k="+avroString(1, "tea")+"more")
	s.add(`"topics":".*","configs":{"search.enable":"true"}`)
	s.awaitCopy("unlike")
	s.shows("GET /unlike/_count?q=item:tea", "", `"count":0`, "decoded with the wrong schema", true)
	s.evaluates("unlike", "tea", "decoded with the wrong schema")
	for _, topic := range []string{"a", "b", "c"} {
		s.awaitCopy(topic)
		for _, doubted := range []bool{true, false} {
			s.expectDoubt(topic, "subject "+topic+"-value does not have", doubted)
			s.expectRegistry("", "POST /subjects/"+subjects[topic]+"/versions", schemaBody(avroOrder("")), `"id":1`)
		}
	}
}

func TestEveryReadOfAMirrorDoubtsASchemaThatWasNotImported(t *testing.T) {
	t.Parallel()
	const reason = "was not imported"
	s := newMirrorSite(t, 3)
	s.expectRegistry("", "POST /subjects/before-value/versions", schemaBody(avroOrder("")), `"id":1`)
	topics := []string{"before", "after"}
	for _, topic := range topics {
		s.source.createTopic(topic, 1)
		s.source.writeKeyed(topic, "k="+avroString(1, "tea"))
	}
	s.add(`"topics":".*","configs":{"search.enable":"true"}`)
	s.expectRegistry("", "POST /subjects/after-value/versions", schemaBody(avroOrder("")), `"id":1`)
	s.expectRegistry("", "POST /subjects/before-value/versions", schemaBody(avroOrder(""), `"id":1,"version":1`), `"id":1`) // not in IMPORT mode
	for _, doubted := range []bool{true, false} {
		for _, topic := range topics {
			s.awaitCopy(topic)
			s.expectDoubt(topic, reason, doubted)
		}
		s.importSchema("before-value", 1, avroOrder(""))
	}

	s.command("/promote", `"topics":"after"`, http.StatusOK, "after")
	s.expectRegistry("", "PUT /config", `{"compatibility":"NONE"}`, "NONE")
	for _, text := range []string{`"string"`, `["string"]`} { // the second id is the first that the counter assigns
		s.expectRegistry("", "POST /subjects/after-value/versions", schemaBody(text), `"id":1`)
	}
	s.writeKeyedBatch("after", "own="+string(schemaid.Prefix(s.b.meta.Image().SchemaRegistry("").LastID))+"\x00\x06pot")
	s.shows("GET /after/_doc/own", "", `"pot"`, "schema", false)
}

func TestDeadLetterOfAMirrorDoubtsASchemaThatWasNotImported(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.expectRegistry("", "POST /subjects/t-value/versions", schemaBody(avroOrder("")), `"id":1`)
	s.source.createTopic("t", 1)
	s.source.writeKeyed("t", "k="+avroString(1, "tea"))
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	s.createTopic("dlq", 1, config.DeadLetterTarget, "true", "search.enable", "true")
	s.b.openQueue(t, "", "t", copyingDeadLetters...)
	w := s.worker("a", "t")
	w.expect(1, "0-0/1")
	w.ack(0, 0, ackReject)
	s.expectDoubt("dlq", "was not imported", true)
	s.importSchema("t-value", 1, avroOrder(""))
	s.expectDoubt("dlq", "was not imported", false)
}

func TestEveryReadDoubtsAnIDThatAnImportHasReused(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.expectRegistry("", "POST /subjects/local-value/versions", schemaBody(`"string"`), `"id":1`)
	s.expectRegistry("", "DELETE /subjects/local-value", "", "200")
	s.expectRegistry("", "DELETE /subjects/local-value?permanent=true", "", "200")
	s.importSchema("imported-value", 1, avroOrder(""))
	for _, topic := range []string{"local", "imported"} {
		s.createTopic(topic, 1, "search.enable", "true")
		s.writeKeyed(topic, "k="+avroString(1, "tea"))
		s.expectDoubt(topic, "a deleted schema", topic == "local")
	}
}

func (n *testNode) importSchema(subject string, id int, text string) {
	n.t.Helper()
	n.expectRegistry("", "PUT /mode?force=true", `{"mode":"IMPORT"}`, "IMPORT")
	n.expectRegistry("", "POST /subjects/"+subject+"/versions", schemaBody(text, fmt.Sprintf(`"id":%d,"version":1`, id)), fmt.Sprintf(`"id":%d`, id))
	n.expectRegistry("", "PUT /mode", `{"mode":"READWRITE"}`, "READWRITE")
}

// expectDoubt reads a topic whose only record has the key k and the item tea.
func (s *mirrorSite) expectDoubt(topic, reason string, doubted bool) {
	s.t.Helper()
	const ofResult = "decoded with the wrong schema"
	for _, n := range s.nodes {
		n.shows("GET /"+topic+"/_count?q=item:tea", "", `"count":1`, ofResult, doubted)
		n.shows("GET /"+topic+"/_doc/k", "", `"item":"tea"`, reason, doubted)
		n.shows("GET /console/api/topics/"+topic+"/records/0-0", "", `"decoded"`, reason, doubted)
		n.shows("POST /console/api/topics/"+topic+"/scan", `{"words":["other"],"limit":1}`, `"records":[]`, "missing or uncertain", doubted)
	}
	s.evaluates(topic, "tea", map[bool]string{true: ofResult, false: `"count":1`}[doubted])
}

func TestSavedSearchOfAMirrorFailsIfRecentRecordsAreMissing(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	for _, topic := range []string{"open", "skipped"} {
		s.source.createTopic(topic, 1, "cleanup.policy", "compact,delete")
		s.source.writeKeyed(topic, "k=first")
	}
	s.add(`"topics":".*","keep":true,"configs":{"search.enable":"true"}`)
	s.awaitCopy("skipped")
	s.outage("skipped", func() {
		s.source.writeKeyed("skipped", "k")
		s.source.deleteBefore("skipped", 2)
	})
	s.evaluates("skipped", "", "deleted before they were copied")
	s.expectStale("skipped", true)
	until(t, "a stale topic passes the check of a later window", func() bool {
		err := s.b.mirrors.CheckWindow(t.Context(), "", []string{"skipped"}, time.Millisecond)
		return err != nil && strings.Contains(err.Error(), "is stale")
	})

	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.write(12, "open", "hidden"))
	isHidden := func() bool {
		err := s.b.mirrors.CheckWindow(t.Context(), "", []string{"open"}, time.Millisecond)
		return err != nil && strings.Contains(err.Error(), "has a transaction")
	}
	until(t, "the open transaction is not reported", isHidden)
	s.evaluates("open", "", `"count":1`)
	p.want(nil, p.end(5, true))
	until(t, "the transaction is still reported", func() bool { return !isHidden() })
}

func TestSearchOfAMirrorReportsAMissingPartition(t *testing.T) {
	t.Parallel()
	const warning = "fewer partitions"
	s := newMirrorSite(t, 1, func(o *Options) { o.Config["mirror.sync.interval.ms"] = "3600000" })
	s.source.createTopic("t", 1)
	s.source.write("t", "a")
	s.add(`"topics":"t","configs":{"search.enable":"true"}`)
	s.shows("GET /t/_count", "", `"count":1`, "warnings", false)
	s.source.propose(&raftmeta.CreatePartitions{ID: s.source.topicID("t"), ExpectedCount: 1, Assignments: [][]int32{{1}}})
	s.shows("GET /t/_count", "", `"count":1`, warning, true)
	s.shows("GET /t/_doc/absent", "", `"found":false`, warning, true)
	s.evaluates("t", "", warning)
	if lag := s.status("t").Lag; lag != -1 {
		t.Errorf("the lag is %d", lag)
	}
}
