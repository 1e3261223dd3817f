package broker

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A node that has missed a deletion never presents the deleted records as a complete result, not even in the moment in which
// it regains contact.
func TestVirtualReturningNodeDoesNotSearchDeletedRecords(t *testing.T) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		c.mustProduce("t", nil, time.Second, "secret")
		away := c.node(c.controller()%3 + 1)
		if away.id == 1 {
			away = c.node(2) // a follower, which has an index
		}
		count := func() (status int, complete bool) {
			w := httptest.NewRecorder()
			away.b.web.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/t/_count?q=secret", nil))
			return w.Code, strings.Contains(w.Body.String(), `"count":1,`) && w.Header().Get("Warning") == ""
		}
		c.eventually(time.Minute, "the record is not found", func() bool {
			_, complete := count()
			return complete
		})
		c.stall(away, true)
		time.Sleep(20 * time.Second)
		meta := c.node(c.controller()).b.meta
		topic, _ := meta.Image().Topic(defaultTenant, "t")
		if _, err := meta.Propose(t.Context(), &raftmeta.DeleteTopic{ID: topic.ID}); err != nil {
			t.Fatal(err)
		}
		c.stall(away, false)
		c.eventually(time.Minute, "the topic is still there", func() bool {
			status, complete := count()
			if complete {
				t.Fatal("the node found the deleted record, without a warning")
			}
			return status == http.StatusNotFound
		})
	}, "search.enable", "true")
}
