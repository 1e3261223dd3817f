package broker

import (
	"net/http/httptest"
	"strings"
	"testing"
)

// A scope limits even a super user's key, on every kind of route and in every mode.
func TestScopedKeys(t *testing.T) {
	for _, mode := range []string{"open", "enforcing"} {
		n := startNode(t, nil)
		n.addUser("boss", "right")
		n.createTopic("logs-a", 1, "search.enable", "true")
		n.createTopic("secret", 1, "search.enable", "true")
		n.stop()
		n.options.Config = map[string]string{"chronik.security": mode, "super.users": "User:boss"}
		n.start()
		create := func(role string) string {
			status, key := n.web("POST", "/_security/api_key", basic("boss"), `{"name":"k","role_descriptors":{"r":`+role+`}}`)
			if status != 200 {
				t.Fatalf("%s: status %d", role, status)
			}
			return "ApiKey " + key.Encoded
		}
		keys := [2]string{create(`{"indices":[{"names":["logs-*"],"privileges":["read"]}]}`), create(`{"cluster":["monitor"]}`)}
		for request, want := range map[string][2]int{
			"POST /logs-a/_search": {200, 403}, "GET /logs-a/_mapping": {200, 403},
			"GET /secret/_search": {403, 403}, "GET /secret/_count": {403, 403}, "GET /secret/_mapping": {403, 403},
			"GET /secret/_doc/0-0": {403, 403}, "GET /secret/_chronik/status": {403, 403}, "HEAD /secret": {403, 403},
			"GET /_search?index=secret": {403, 403}, "GET /_cat/indices/secret": {403, 403},
			"GET /_mapping": {200, 200}, "GET /_cat/indices": {200, 200}, "GET /_security/_authenticate": {200, 200},
			"POST /logs-a/_chronik/rebuild": {403, 403}, "POST /_security/api_key": {403, 403},
			"DELETE /_security/api_key": {403, 403}, "GET /metrics": {403, 200}, "GET /v1/cluster": {403, 200},
			"GET /v1/topics": {403, 200}, "GET /v1/debug/bundle": {403, 403}, "GET /v1/tenants": {403, 403},
			"POST /v1/tenants": {403, 403}, "DELETE /v1/tenants/acme": {403, 403},
		} {
			method, path, _ := strings.Cut(request, " ")
			for i, key := range keys {
				r, w := httptest.NewRequestWithContext(t.Context(), method, path, nil), httptest.NewRecorder()
				r.Header.Set("Authorization", key)
				n.b.web.ServeHTTP(w, r)
				leaks := i == 0 && w.Code == 200 && strings.Contains(w.Body.String(), "secret")
				if w.Code != want[i] || leaks {
					t.Errorf("%s, key %d, %s: status %d, want %d: %.200s", mode, i, request, w.Code, want[i], w.Body)
				}
			}
		}
	}
}
