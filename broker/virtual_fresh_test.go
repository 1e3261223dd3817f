package broker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *virtualCluster) serve(on int32, request, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequestWithContext(c.t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	c.node(on).up.Load().web.ServeHTTP(w, r)
	return w
}

// A follower hears of a commit some milliseconds after the leader. HTTP clients do not retry a 404.
func TestVirtualHTTPFindsATopicThatAnotherNodeJustCreated(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		controller := c.controller()
		other := controller%3 + 1
		for i, request := range []string{
			"GET /console/api/topics/%s", "GET /%s/_search", "GET /%s/_count", "GET /%s/_mapping", "HEAD /%s",
			"GET /_data_stream/%s",
		} {
			name := ""
			for try := 0; ; try++ { // until the other node is behind
				name = fmt.Sprintf("new-%d-%d", i, try)
				c.must(controller, &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
					Topic: name, NumPartitions: -1, ReplicationFactor: -1,
					ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{controller}}},
					Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "search.enable", Value: new("true")}},
				}}}, 7)
				if _, known := c.node(other).up.Load().meta.Image().Topic("", name); !known {
					break
				} else if try == 10 {
					t.Fatal("the other node was never behind")
				}
			}
			if w := c.serve(other, fmt.Sprintf(request, name), ""); w.Code == http.StatusNotFound {
				t.Errorf("%s: %d %s", request, w.Code, w.Body)
			}
		}

		began := time.Now()
		w := c.serve(other, "POST /missing/_mget", `{"ids":[`+strings.Repeat(`"0-0",`, 500)+`"0-0"]}`)
		if took := time.Since(began); w.Code != http.StatusOK || took > 100*time.Millisecond {
			t.Errorf("501 lookups in a missing topic: status %d after %v", w.Code, took)
		}
	})
}
