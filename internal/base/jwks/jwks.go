// Package jwks keeps the public keys of a token issuer: a JSON Web Key Set (RFC 7517) in a file or at an HTTPS URL.
//
// Only Run reads the set: at startup, every hour, soon after a failure, and when a token matches no key. So a
// caller whose key is known never waits, and a caller that gives up cancels nothing for the others. While reads fail,
// the last set stays valid for a day.
package jwks

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/internal/base/textfile"
)

const (
	oldAfter   = time.Hour
	tryEvery   = 5 * time.Second // the shortest time between two requests, however many unknown keys clients name
	fileEvery  = time.Second     // the same for a file
	goneAfter  = 24 * time.Hour
	readLimit  = 5 * time.Second
	maxSetSize = 1 << 20 // bytes
)

// Check validates an address. It must not contain a password, because it appears in logs and configs.
func Check(address string) error {
	u, err := url.Parse(address)
	if err == nil && (u.Scheme != "file" || u.Path == "" || u.Host != "") && (u.Scheme != "https" || u.Host == "" || u.User != nil) {
		err = errors.New("it must be https://… or file:///…")
	}
	return err
}

// Source caches one key set.
type Source struct {
	address string
	client  *http.Client
	now     func() time.Time
	logger  *slog.Logger
	wanted  chan struct{} // holds one token: a caller waits for the next read
	skipped []string      // owned by Run: the unusable keys that it has logged

	mu       sync.Mutex // guards the fields below
	keys     jose.JSONWebKeySet
	read     time.Time     // when keys were read
	failure  error         // of the last read
	started  int           // reads
	finished int           // reads
	changed  chan struct{} // closed and replaced when a read finishes
}

// New returns the Source of an address that Check accepts. It has no keys until Run runs. client may be nil.
func New(address string, client *http.Client, now func() time.Time, logger *slog.Logger) *Source {
	if client == nil {
		client = &http.Client{}
	}
	own := *client
	own.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		return fmt.Errorf("redirects are not followed: configure %s instead", r.URL.Redacted())
	}
	return &Source{
		address: address, client: &own, now: now, logger: logger,
		wanted: make(chan struct{}, 1), changed: make(chan struct{}),
	}
}

// unavailableError means that the node cannot tell whether a token is valid. Clients see its text, so it has no details.
type unavailableError struct{}

func (unavailableError) Error() string {
	return "the node cannot read the identity provider's signing keys (JWKS); try again later"
}

// Temporary tells callers that the client is not at fault, as context.DeadlineExceeded does.
func (unavailableError) Temporary() bool { return true }

// Keys returns the keys with an id, or all if id is "". It returns none only if a read that began after the call did
// not find the id. An error is temporary.
func (s *Source) Keys(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for next := s.started + 1; ; {
		switch found := s.findLocked(id); {
		case len(found) > 0:
			return found, nil
		case s.failure != nil:
			return nil, unavailableError{}
		case s.finished >= next:
			return nil, nil
		}
		s.Reread()
		changed := s.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.mu.Lock()
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

// Reread makes Run read the set as soon as the rate limit allows.
func (s *Source) Reread() {
	select {
	case s.wanted <- struct{}{}:
	default:
	}
}

func (s *Source) findLocked(id string) []jose.JSONWebKey {
	switch {
	case s.now().Sub(s.read) > goneAfter:
		return nil
	case id == "":
		return s.keys.Keys
	}
	return s.keys.Key(id)
}

// Up reports whether the last read succeeded.
func (s *Source) Up() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.finished > 0 && s.failure == nil
}

// Run reads the set until ctx ends.
func (s *Source) Run(ctx context.Context) {
	pause := tryEvery
	if u, err := url.Parse(s.address); err == nil && u.Scheme == "file" {
		pause = fileEvery
	}
	var failureLog *lograte.Gate // nil while the JWKS is readable
	for {
		err := s.refresh(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			failureLog = cmp.Or(failureLog, new(lograte.Gate))
			if suppressed, ok := failureLog.Allow(time.Now(), time.Minute); ok {
				s.logger.Warn("failed to read the JWKS; tokens are accepted only with keys read in the last 24 hours",
					"address", s.shown(), "err", err, "suppressed", suppressed)
			}
		case failureLog != nil:
			failureLog = nil
			s.logger.Info("the JWKS is readable again", "address", s.shown())
		}
		if deadline.Sleep(ctx, pause) != nil {
			return
		}
		if err == nil {
			select {
			case <-ctx.Done():
				return
			case <-s.wanted:
			case <-time.After(oldAfter):
			}
		}
	}
}

func (s *Source) refresh(ctx context.Context) error {
	s.mu.Lock()
	s.started++
	select {
	case <-s.wanted: // this read serves all current waiters
	default:
	}
	s.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	keys, err := s.load(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
	if err == nil {
		s.keys, s.read = keys, s.now()
	}
	s.finished++
	close(s.changed)
	s.changed = make(chan struct{})
	return err
}

func (s *Source) load(ctx context.Context) (jose.JSONWebKeySet, error) {
	text, err := s.fetch(ctx)
	if err != nil {
		return jose.JSONWebKeySet{}, err
	}
	set, skipped, err := parse(text)
	if len(skipped) > 0 && !slices.Equal(skipped, s.skipped) {
		s.logger.Warn("ignoring unusable keys in the JWKS", "address", s.shown(), "keys", skipped)
	}
	s.skipped = skipped
	return set, err
}

// shown is the address without its query, which may hold a token.
func (s *Source) shown() string {
	address, _, _ := strings.Cut(s.address, "?")
	return address
}

func (s *Source) fetch(ctx context.Context) ([]byte, error) {
	u, err := url.Parse(s.address)
	if err != nil {
		return nil, err
	}
	var from io.ReadCloser
	if u.Scheme == "file" {
		from, err = textfile.OpenRegular(u.Path)
	} else {
		from, err = s.get(ctx)
	}
	if err != nil {
		return nil, err
	}
	defer from.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(from), maxSetSize+1))
	if err == nil && len(text) > maxSetSize {
		err = fmt.Errorf("the key set is larger than %d bytes", maxSetSize)
	}
	return text, err
}

func (s *Source) get(ctx context.Context) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.address, nil)
	if err != nil {
		return nil, err
	}
	r.Close = true // the next read is usually an hour away
	resp, err := s.client.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL = s.shown()
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return nil, fmt.Errorf("%w; set SSL_CERT_FILE to a PEM file with the provider's CA", err)
	}
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("the provider responded with %s", resp.Status)
	}
	return resp.Body, nil
}
