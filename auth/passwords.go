package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"sync"
	"time"
)

const (
	// rememberFor is how long a right password needs no derivation.
	rememberFor = 10 * time.Minute
	// maxRemembered bounds them: some 100 bytes each.
	maxRemembered = 10_000
)

// Passwords checks passwords against verifiers. A derivation costs 4 to 21 ms of CPU, so that only a few are made at
// a time, and what was right is remembered for a while: as a hash under a key that only this process has, together
// with the verifier, so that a new password ends it.
type Passwords struct {
	key   []byte
	now   func() time.Time
	turns chan struct{} // holds one token for each derivation under way

	mu    sync.Mutex // guards the field below
	right map[[sha256.Size]byte]time.Time
}

// NewPasswords makes a checker that derives up to atOnce passwords at a time. The key is random and stays here.
func NewPasswords(key []byte, atOnce int, now func() time.Time) *Passwords {
	return &Passwords{key: key, now: now, turns: make(chan struct{}, max(atOnce, 1)), right: map[[sha256.Size]byte]time.Time{}}
}

// Match tells whether a password is the one that a verifier was made of. The error is that of ctx: the answer is not
// known.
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

// Derive makes the verifier of a password, when it is its turn.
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

// id has the verifier's key, of a fixed length for each mechanism, before the password.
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
