package jwks

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

func keySet(t *testing.T, ids ...string) []byte {
	t.Helper()
	var set jose.JSONWebKeySet
	for _, id := range ids {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: key.Public(), KeyID: id, Use: "sig"})
	}
	text, err := json.Marshal(set)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestAddresses(t *testing.T) {
	for address, good := range map[string]bool{
		"https://id.example.org/keys": true, "file:///etc/keys.json": true, "http://id.example.org/keys": false, "keys.json": false, "file:keys": false, "": false, "https:///keys": false, "https://me:secret@id.example.org/keys": false,
	} {
		if err := Check(address); (err == nil) != good {
			t.Errorf("%q: %v", address, err)
		}
	}
}

// A new key is found soon, a source that is gone costs nothing for a day, and nobody can have it asked often.
func TestKeysOfAnAddress(t *testing.T) {
	answer, asked := keySet(t, "a"), 0
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked++; answer == nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write(answer)
	}))
	defer server.Close()
	now := time.Unix(1e9, 0)
	s := New(server.URL, server.Client(), func() time.Time { return now }, slog.New(slog.DiscardHandler))
	for _, step := range []struct {
		after  time.Duration
		serves []byte
		id     string
		found  string // how many keys, or an error
		asked  int
	}{
		{0, answer, "a", "1", 1},
		{time.Second, answer, "b", "0", 1},
		{time.Minute, keySet(t, "a", "b"), "b", "1", 2},
		{0, nil, "c", "0", 2},
		{time.Minute, nil, "a", "1", 2},
		{2 * time.Hour, nil, "a", "1", 3},
		{time.Second, nil, "", "2", 3},
		{22 * time.Hour, nil, "a", "error", 4},
		{time.Minute, keySet(t, "a"), "a", "1", 5},
	} {
		now, answer = now.Add(step.after), step.serves
		keys, err := s.Keys(t.Context(), step.id)
		found := fmt.Sprint(len(keys))
		if err != nil {
			found = "error"
		}
		if found != step.found || asked != step.asked {
			t.Errorf("%+v: %s keys after %d requests, %v", step, found, asked, err)
		}
	}
}

func TestKeysOfAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys.json")
	odd := strings.Replace(string(keySet(t, "a")), `{"keys":[`, `{"keys":[{"kty":"oct","k":"c2VjcmV0","kid":"shared"},{"kty":"new"},`, 1)
	for text, want := range map[string]int{odd: 1, "\ufeff" + odd: 1, `{"keys":[]}`: -1, "{": -1, `{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}`: -1, strings.Repeat(" ", maxSetSize+1): -1} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		keys, err := New("file://"+path, nil, time.Now, slog.New(slog.DiscardHandler)).Keys(t.Context(), "")
		if err == nil && len(keys) != want || (err != nil) != (want < 0) {
			t.Errorf("%.60s: %d keys, %v", text, len(keys), err)
		}
	}
}
