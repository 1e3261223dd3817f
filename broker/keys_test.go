package broker

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/security/acl"
)

// ask sends a request to the search API with the given Authorization header.
func (n *testNode) ask(method, path, authorization, body string) *httptest.ResponseRecorder {
	n.t.Helper()
	r := httptest.NewRequestWithContext(n.t.Context(), method, path, strings.NewReader(body))
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	w := httptest.NewRecorder()
	n.b.searchAPI.ServeHTTP(w, r)
	return w
}

// web sends such a request and decodes the response.
func (n *testNode) web(method, path, authorization, body string) (status int, answer struct {
	ID, Name, Encoded string
	Username          string
	Key               struct{ ID string }   `json:"api_key"`
	Keys              []struct{ ID string } `json:"api_keys"`
	Ended             []string              `json:"invalidated_api_keys"`
}) {
	n.t.Helper()
	w := n.ask(method, path, authorization, body)
	if demands := w.Header().Values("WWW-Authenticate"); (w.Code == http.StatusUnauthorized) != (len(demands) == 3) {
		n.t.Errorf("%s %s: status %d demands %q", method, path, w.Code, demands)
	}
	_ = json.Unmarshal(w.Body.Bytes(), &answer) // api_key is a text in one of them
	return w.Code, answer
}

func basic(user string) string {
	r := &http.Request{Header: http.Header{}}
	r.SetBasicAuth(user, "right")
	return r.Header.Get("Authorization")
}

// TestAPIKeys checks that a key has its owner's permissions, except to create keys, until it is revoked or its owner is
// deleted.
func TestAPIKeys(t *testing.T) {
	n := enforcing(t)
	n.addUser("bob", "right")
	n.allow(kafka.Right{Operation: acl.Read, Kind: acl.Topic})
	const keys, search = "/_security/api_key", "/there/_search"
	status, key := n.web("POST", keys, basic("alice"), `{"name":"job","expiration":"1h"}`)
	if status != http.StatusOK || key.Encoded == "" {
		t.Fatalf("%d %+v", status, key)
	}
	shown := "ApiKey " + key.Encoded
	if status, me := n.web("GET", "/_security/_authenticate", shown, ""); status != http.StatusOK || me.Username != "alice" || me.Key.ID != key.ID {
		t.Errorf("%d %+v", status, me)
	}
	expect := func(what string, want int, method, path, authorization, body string) {
		t.Helper()
		if status, answer := n.web(method, path, authorization, body); status != want {
			t.Errorf("%s: %d, want %d: %+v", what, status, want, answer)
		}
	}
	expect("a search with the key", 200, "GET", search, shown, "")
	expect("a key by a key", 400, "POST", keys, shown, `{"name":"another"}`)
	expect("a search with another secret", 401, "GET", search, "ApiKey "+strings.ToLower(key.Encoded), "")
	expect("credentials of another kind", 401, "GET", search, "Bearer x", "")
	expect("no credentials", 401, "POST", keys, "", `{"name":"job"}`)
	if _, found := n.web("GET", keys, basic("bob"), ""); len(found.Keys) != 0 {
		t.Errorf("bob sees %+v", found)
	}
	if _, gone := n.web("DELETE", keys, basic("bob"), `{"ids":["`+key.ID+`"]}`); len(gone.Ended) != 0 {
		t.Errorf("bob ends %+v", gone)
	}
	n.allow()
	expect("the right is gone", 403, "GET", search, shown, "")
	if _, gone := n.web("DELETE", keys, basic("alice"), `{"name":"job"}`); len(gone.Ended) != 1 || gone.Ended[0] != key.ID {
		t.Errorf("alice ends %+v", gone)
	}
	expect("after its end", 401, "GET", search, shown, "")

	_, key = n.web("POST", keys, basic("alice"), `{"name":"job"}`)
	expect("one more", 200, "GET", "/_security/_authenticate", "ApiKey "+key.Encoded, "")
	n.alterUsers(nil, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: "alice", Mechanism: 1})
	expect("after the end of its owner", 401, "GET", "/_security/_authenticate", "ApiKey "+key.Encoded, "")
}
