package broker

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// TestVirtualPartitionedNodeRejectsSearches enforces ACLs, because a partitioned node would miss a revoked permission.
func TestVirtualPartitionedNodeRejectsSearches(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		n := c.node(2)
		after := func(cut bool, want int) {
			t.Helper()
			c.cutOff(n, cut, cut)
			time.Sleep(15 * time.Second)
			w := httptest.NewRecorder()
			n.b.web.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/_search", nil))
			if w.Code != want {
				t.Errorf("status %d, want %d: %s", w.Code, want, w.Body)
			}
		}
		after(true, http.StatusOK)
		after(false, http.StatusOK)
		c.alterBrokers("super.users", "User:ANONYMOUS")
		c.alterBrokers("chronik.security", "enforcing")
		after(false, http.StatusOK)
		after(true, http.StatusServiceUnavailable)
		after(false, http.StatusOK)
	})
}
