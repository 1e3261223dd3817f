package elastic

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"
)

// testAccount is alice, authenticated by password or by the key that the request names.
type testAccount struct {
	keys  *[]Key
	shown *Key
}

// testAccounts accepts any password, and API keys by their id.
func testAccounts() func(r *http.Request) (Account, error) {
	keys := &[]Key{{ID: "old", Name: "grafana", User: "alice", Created: now.Add(-time.Hour)}}
	return func(r *http.Request) (Account, error) {
		a := &testAccount{keys: keys}
		switch header := r.Header.Get("Authorization"); {
		case header == "":
			return nil, errors.New("this needs a login")
		case header != "Basic":
			a.shown = &Key{ID: header, Name: "shown", User: "alice"}
		}
		return a, nil
	}
}

func (a *testAccount) User() string { return "alice" }
func (a *testAccount) Key() *Key    { return a.shown }

func (a *testAccount) CreateKey(_ context.Context, name string, metadata []byte, life time.Duration) (Key, string, error) {
	k := Key{ID: fmt.Sprint("key", len(*a.keys)), Name: name, User: "alice", Created: now, Metadata: metadata}
	if life > 0 {
		k.Expires = now.Add(life)
	}
	*a.keys = append(*a.keys, k)
	return k, "secret", nil
}

func (a *testAccount) Keys(q KeyQuery) (found []Key) {
	for _, k := range *a.keys {
		if q.Matches(&k) {
			found = append(found, k)
		}
	}
	return found
}

func (a *testAccount) EndKeys(_ context.Context, q KeyQuery) (ids []string, err error) {
	*a.keys = slices.DeleteFunc(*a.keys, func(k Key) bool {
		if q.Matches(&k) {
			ids = append(ids, k.ID)
		}
		return q.Matches(&k)
	})
	return ids, nil
}

func TestKeyQueries(t *testing.T) {
	k := &Key{ID: "1", Name: "job-a", User: "alice"}
	for _, c := range []struct {
		q    KeyQuery
		want bool
	}{
		{KeyQuery{}, true}, {KeyQuery{Name: "job-*"}, true}, {KeyQuery{Name: "job"}, false}, {KeyQuery{Name: "job-a", User: "bob"}, false},
		{KeyQuery{IDs: []string{"2", "1"}}, true}, {KeyQuery{IDs: []string{"2"}, Name: "*"}, false},
	} {
		if c.q.Matches(k) != c.want {
			t.Errorf("%+v chooses %+v: %v", c.q, k, !c.want)
		}
	}
}
