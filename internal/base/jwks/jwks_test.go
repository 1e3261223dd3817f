package jwks

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/chronik-stream/chronik/internal/base/deadline"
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

// provider answers requests without a network, so that tests can run in virtual time.
type provider struct {
	mu    sync.Mutex
	keys  []byte // nil: it hangs
	asked int
}

func (p *provider) serve(keys []byte) (asked int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys = keys
	return p.asked
}

func (p *provider) RoundTrip(r *http.Request) (*http.Response, error) {
	p.mu.Lock()
	keys := p.keys
	p.asked++
	p.mu.Unlock()
	if keys == nil {
		<-r.Context().Done()
	}
	if err := deadline.Sleep(r.Context(), time.Second); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(keys))}, nil
}

// run runs s until the test ends.
func run(t *testing.T, s *Source) *Source {
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return s
}

func TestRotationAndOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{keys: keySet(t, "a")}
		s := run(t, New("https://id.test", &http.Client{Transport: p}, time.Now, slog.New(slog.DiscardHandler)))
		expect := func(what, id, want string, within time.Duration) {
			t.Helper()
			began := time.Now()
			keys, err := s.Keys(t.Context(), id)
			got := fmt.Sprint(len(keys))
			if err != nil {
				got = "error"
			}
			if took := time.Since(began); got != want || took > within {
				t.Errorf("%s: %s after %v, want %s within %v", what, got, took, want, within)
			}
		}
		time.Sleep(2 * time.Second)
		expect("read at startup", "a", "1", 0)

		p.serve(keySet(t, "a", "b"))
		impatient, cancel := context.WithTimeout(t.Context(), tryEvery-time.Second/2) // it ends during the read
		defer cancel()
		if _, err := s.Keys(impatient, "b"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a caller that gives up: %v", err)
		}
		expect("a new key after a caller gave up", "b", "1", time.Second)

		both := keySet(t, "a", "b")
		before := p.serve(both)
		var callers sync.WaitGroup
		for i := range 100 {
			callers.Go(func() { expect("an unknown key", fmt.Sprint(i), "0", tryEvery+time.Second) })
		}
		callers.Wait()
		if asked := p.serve(nil) - before; asked != 1 {
			t.Errorf("100 unknown keys caused %d requests", asked)
		}

		expect("an unknown key while the provider hangs", "c", "error", tryEvery+readLimit)
		time.Sleep(2 * oldAfter)
		expect("a known key while the provider hangs", "a", "1", 0)
		expect("no key id", "", "2", 0)
		if s.Up() {
			t.Error("up during the outage")
		}
		time.Sleep(goneAfter)
		expect("a known key after a day", "a", "error", 0)

		p.serve(keySet(t, "c"))
		time.Sleep(readLimit + tryEvery + 2*time.Second)
		expect("after the outage", "c", "1", 0)
		p.serve(both)
		time.Sleep(oldAfter + time.Minute)
		expect("a withdrawn key", "c", "0", tryEvery+time.Second)
		if !s.Up() {
			t.Error("down after the outage")
		}
	})
}

func TestKeysOfAFile(t *testing.T) {
	good := string(keySet(t, "a"))
	with := func(old, new string) string { return strings.Replace(good, old, new, 1) }
	for text, want := range map[string]int{
		good: 1, "\ufeff" + good: 1,
		with(`[`, `[{"kty":"oct","k":"c2VjcmV0","kid":"shared"},{"kty":"new"},`): 1,
		with(`"kid"`, `"x5c":["bad"],"x5t":"AA==","x5t#S256":7,"x5u":":","kid"`): 1,
		with(`","y"`, `=","y"`):                      1,
		with(`"x":"`, `"x":"AAAA`):                   1,
		with(`"sig"`, `"enc"`):                       -1,
		with(`"kid"`, `"d":"AQAB","kid"`):            -1,
		with(`"kid"`, `"key_ops":["encrypt"],"kid"`): -1,
		with(`"kid"`, `"key_ops":["verify"],"kid"`):  1,
		`{"keys":[]}`:                                0, `{}`: -1, "{": -1, strings.Repeat(" ", maxSetSize+1): -1,
	} {
		path := filepath.Join(t.TempDir(), "keys.json")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		keys, err := run(t, New("file://"+path, nil, time.Now, slog.New(slog.DiscardHandler))).Keys(t.Context(), "")
		if err == nil && len(keys) != want || (err != nil) != (want < 0) {
			t.Errorf("%.200s: %d keys, %v", text, len(keys), err)
		}
	}
}

func TestUnusableKeysAreNamed(t *testing.T) {
	_, skipped, _ := parse([]byte(`{"keys":[{"kty":"RSA","kid":"broken"},{"kty":"RSA","use":"enc"}]}`))
	if len(skipped) != 1 || !strings.HasPrefix(skipped[0], "broken: ") {
		t.Errorf("skipped %q", skipped)
	}
}
