package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"sync"
	"time"
)

const (
	// rememberFor is how long a verified password is cached.
	rememberFor = 10 * time.Minute
	// maxRemembered bounds the cache. An entry takes about 100 bytes.
	maxRemembered = 10_000
)

// Passwords checks passwords against verifiers. A key derivation costs 4 to 21 ms of CPU, so only a few run at a time,
// and correct passwords are cached for a while. A cache entry is a keyed hash of the password and the verifier, so a
// password change invalidates it. The key exists only in this process.
type Passwords struct {
	key   []byte
	now   func() time.Time
	turns chan struct{} // holds one token for each derivation in progress

	mu    sync.Mutex // guards the field below
	right map[[sha256.Size]byte]time.Time
}

// NewPasswords returns a checker that runs up to atOnce derivations at a time. key must be random and secret.
func NewPasswords(key []byte, atOnce int, now func() time.Time) *Passwords {
	return &Passwords{key: key, now: now, turns: make(chan struct{}, max(atOnce, 1)), right: map[[sha256.Size]byte]time.Time{}}
}

// Match reports whether a password matches a verifier. The only error is that of ctx, and then the result is unknown.
func (p *Passwords) Match(ctx context.Context, m Mechanism, v Verifier, password Secret) (bool, error) {
	for of := &v; of != nil; of = of.Older {
		if p.remembered(p.id(m, of, password)) {
			return true, nil
		}
	}
	if err := p.takeTurn(ctx); err != nil {
		return false, err
	}
	defer p.endTurn()
	of := m.match(&v, password)
	if of == nil {
		return false, nil
	}
	p.remember(p.id(m, of, password))
	return true, nil
}

// Derive computes the verifier of a password, after waiting for a free derivation slot.
func (p *Passwords) Derive(ctx context.Context, m Mechanism, password Secret, salt []byte, iterations int) (Verifier, error) {
	if err := p.takeTurn(ctx); err != nil {
		return Verifier{}, err
	}
	defer p.endTurn()
	return m.Derive(password, salt, iterations)
}

func (p *Passwords) takeTurn(ctx context.Context) error {
	select {
	case p.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *Passwords) endTurn() { <-p.turns }

// id hashes the verifier's key before the password. The key has a fixed length, so the input is unambiguous.
func (p *Passwords) id(m Mechanism, v *Verifier, password Secret) (id [sha256.Size]byte) {
	h := hmac.New(sha256.New, p.key)
	h.Write([]byte(m))
	h.Write(v.StoredKey)
	h.Write([]byte(password))
	h.Sum(id[:0])
	return id
}

func (p *Passwords) remembered(id [sha256.Size]byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	since, ok := p.right[id]
	return ok && p.now().Sub(since) < rememberFor
}

func (p *Passwords) remember(id [sha256.Size]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	if len(p.right) >= maxRemembered {
		for old, since := range p.right {
			if now.Sub(since) >= rememberFor {
				delete(p.right, old)
			}
		}
		if len(p.right) >= maxRemembered {
			clear(p.right) // every user pays for one more key derivation
		}
	}
	p.right[id] = now
}
