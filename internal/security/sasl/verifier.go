package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"hash"
)

// The range of SCRAM iteration counts, as in Kafka.
const (
	LeastIterations = 4096
	MostIterations  = 16384
)

// SaltBytes is the length of the salts that Chronik generates.
const SaltBytes = 24

// Verifier is the stored form of a password for one SCRAM mechanism (RFC 5802). It can verify that a client knows the
// password, but cannot be used to authenticate. An attacker who steals it can guess passwords at the cost of one key
// derivation per guess.
type Verifier struct {
	Salt       []byte
	Iterations int
	StoredKey  []byte
	ServerKey  []byte
	Older      *Verifier // a second valid password, with the same salt and iterations
}

func (m Mechanism) hash() func() hash.Hash {
	if m == SCRAM512 {
		return sha512.New
	}
	return sha256.New
}

// KeyBytes returns the key length of a SCRAM mechanism, or 0 for other mechanisms.
func (m Mechanism) KeyBytes() int {
	switch m {
	case SCRAM256:
		return sha256.Size
	case SCRAM512:
		return sha512.Size
	}
	return 0
}

// Derive computes the verifier of a password. Like Kafka, it does not normalize the password.
func (m Mechanism) Derive(password Secret, salt []byte, iterations int) (Verifier, error) {
	salted, err := m.salted(password, salt, iterations)
	if err != nil {
		return Verifier{}, err
	}
	return m.FromSalted(salted, salt, iterations), nil
}

func (m Mechanism) salted(password Secret, salt []byte, iterations int) ([]byte, error) {
	salted, err := pbkdf2.Key(m.hash(), string(password), salt, iterations, m.KeyBytes())
	if err != nil {
		return nil, fmt.Errorf("derive a password: %w", err)
	}
	return salted, nil
}

// FromSalted builds the verifier of a salted password. A salted password is enough to authenticate, so it is as
// sensitive as the password itself, and the caller overwrites it.
func (m Mechanism) FromSalted(salted, salt []byte, iterations int) Verifier {
	client := m.mac(salted, "Client Key")
	stored := m.hash()()
	stored.Write(client)
	return Verifier{Salt: salt, Iterations: iterations, StoredKey: stored.Sum(nil), ServerKey: m.mac(salted, "Server Key")}
}

func (m Mechanism) mac(key []byte, text string) []byte {
	h := hmac.New(m.hash(), key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// match returns the verifier that the password matches: v, v.Older or nil. It takes several milliseconds of CPU.
func (m Mechanism) match(v *Verifier, password Secret) *Verifier {
	got, err := m.Derive(password, v.Salt, v.Iterations)
	for ; err == nil && v != nil; v = v.Older {
		if subtle.ConstantTimeCompare(got.StoredKey, v.StoredKey) == 1 {
			return v
		}
	}
	return nil
}

// decoy returns a fake verifier for a user that does not exist. No password matches it, and its salt is the same on
// every attempt and every broker. As with real users, some decoys have few iterations and some have many.
func (m Mechanism) decoy(key []byte, name string) Verifier {
	draw := func(what string) []byte {
		h := hmac.New(sha512.New, key)
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(what))))
		h.Write([]byte(what + string(m) + name))
		return h.Sum(nil)
	}
	salt := draw("salt")
	iterations := LeastIterations
	if salt[SaltBytes]&1 == 1 {
		iterations = MostIterations
	}
	return Verifier{
		Salt: salt[:SaltBytes], Iterations: iterations,
		StoredKey: draw("stored key")[:m.KeyBytes()], ServerKey: draw("server key")[:m.KeyBytes()],
	}
}
