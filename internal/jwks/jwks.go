// Package jwks has the public keys of who issues tokens: a JSON Web Key Set (RFC 7517) in a file or at an HTTPS address.
//
// It is read when somebody asks for a key and the set is an hour old, or lacks that key, but not more than once in ten seconds.
// Where that fails, the last good set counts for a day.
package jwks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/chronik-stream/chronik/internal/regular"
	"github.com/chronik-stream/chronik/internal/textfile"
)

const (
	oldAfter   = time.Hour
	tryEvery   = 10 * time.Second
	goneAfter  = 24 * time.Hour
	readLimit  = 5 * time.Second
	maxSetSize = 1 << 20 // bytes
)

// Check says what is wrong with an address. It stands in logs and configs, so it must not have a password in it.
func Check(address string) error {
	u, err := url.Parse(address)
	if err == nil && (u.Scheme != "file" || u.Path == "" || u.Host != "") && (u.Scheme != "https" || u.Host == "" || u.User != nil) {
		err = errors.New("it must be https://… or file:///…")
	}
	return err
}

// Source reads one set.
type Source struct {
	address string
	client  *http.Client
	now     func() time.Time
	logger  *slog.Logger
	turn    chan struct{} // held by who reads

	mu    sync.Mutex // guards the fields below
	keys  jose.JSONWebKeySet
	read  time.Time // when keys were
	tried time.Time
}

// New reads what is at an address that Check takes. client may be nil.
func New(address string, client *http.Client, now func() time.Time, logger *slog.Logger) *Source {
	if client == nil {
		client = &http.Client{}
	}
	own := *client
	own.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		return fmt.Errorf("it leads on to %s, which is to be named itself", r.URL.Redacted())
	}
	return &Source{address: address, client: &own, now: now, logger: logger, turn: make(chan struct{}, 1)}
}

// Keys are those with an id, or all if that is "". There may be none. An error says that nothing is known of them.
func (s *Source) Keys(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	if s.due(id) {
		select {
		case s.turn <- struct{}{}:
			if s.due(id) { // nobody has read it meanwhile
				s.refresh(ctx)
			}
			<-s.turn
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.read.IsZero() || s.now().Sub(s.read) > goneAfter {
		return nil, fmt.Errorf("the keys at %s cannot be read", s.address)
	}
	if id == "" {
		return s.keys.Keys, nil
	}
	return s.keys.Key(id), nil
}

// due says that the set is to be read for a key.
func (s *Source) due(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	wanted := s.read.IsZero() || now.Sub(s.read) > oldAfter || id != "" && len(s.keys.Key(id)) == 0
	return wanted && (s.tried.IsZero() || now.Sub(s.tried) >= tryEvery)
}

func (s *Source) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	keys, err := s.fetch(ctx)
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tried = now; err != nil {
		s.logger.Warn("the keys of tokens cannot be read: new ones are not known, and logins end a day after the last good read", "address", s.address, "last", s.read, "err", err)
		return
	}
	s.keys, s.read = keys, now
}

func (s *Source) fetch(ctx context.Context) (set jose.JSONWebKeySet, err error) {
	u, err := url.Parse(s.address)
	if err != nil {
		return set, err
	}
	var from io.ReadCloser
	if u.Scheme == "file" {
		from, err = regular.Open(u.Path)
	} else {
		from, err = s.get(ctx)
	}
	if err != nil {
		return set, err
	}
	defer from.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(from), maxSetSize+1))
	if err != nil {
		return set, err
	}
	if len(text) > maxSetSize {
		return set, fmt.Errorf("it has more than %d bytes", maxSetSize)
	}
	return parse(text)
}

func (s *Source) get(ctx context.Context) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.address, nil)
	if err != nil {
		return nil, err
	}
	resp, err := s.client.Do(r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("the answer is %s", resp.Status)
	}
	return resp.Body, nil
}

// parse takes the public keys of a set. Others in it, of kinds that nobody here knows, are no reason to refuse it.
func parse(text []byte) (set jose.JSONWebKeySet, err error) {
	var all struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(text, &all); err != nil {
		return set, err
	}
	for _, raw := range all.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(raw) == nil && k.Valid() && k.IsPublic() && (k.Use == "" || k.Use == "sig") {
			set.Keys = append(set.Keys, k)
		}
	}
	if len(set.Keys) == 0 {
		return set, errors.New("it has no public key for signatures")
	}
	return set, nil
}
