package raftmeta

import (
	"bytes"
	"testing"
)

// TestWithoutUsersThereIsNoTrace checks that releases without user support read the same snapshots and compute the same
// hash.
func TestWithoutUsersThereIsNoTrace(t *testing.T) {
	encoded := func(key DecoyKey) []byte {
		c := coder{}
		h := snapshotHeader{decoyKey: key}
		h.fields(&c)
		return c.buf
	}
	key := DecoyKey{1}
	if with, without := encoded(key), encoded(DecoyKey{}); !bytes.Equal(with, append(without, key[:]...)) {
		t.Errorf("a header without users is %x, with users %x", without, with)
	}
	im := *NewImage()
	without := im.appendState(nil)
	im.decoyKey = key
	if with := im.appendState(nil); !bytes.Equal(with, append(without, key[:]...)) {
		t.Errorf("the state without users is %x, with users %x", without, with)
	}
}

func TestAlterUserRules(t *testing.T) {
	im := applyAll(t, NewImage(), &AlterUser{Name: "alice", Put: []Credential{exampleCredential(ScramSHA256, 1)}, DecoyKey: DecoyKey{1}})
	short := exampleCredential(ScramSHA256, 1)
	short.StoredKey = short.StoredKey[1:]
	for name, c := range map[string]struct {
		cmd  AlterUser
		want error
	}{
		"another key":           {AlterUser{Name: "alice", Put: []Credential{exampleCredential(ScramSHA256, 2)}}, nil},
		"a new mechanism":       {AlterUser{Name: "alice", Put: []Credential{exampleCredential(ScramSHA512, 2)}}, nil},
		"the last one goes":     {AlterUser{Name: "alice", Remove: []ScramMechanism{ScramSHA256}}, nil},
		"one that is not there": {AlterUser{Name: "alice", Remove: []ScramMechanism{ScramSHA512}}, ErrUnknownCredential},
		"of nobody":             {AlterUser{Name: "bob", Remove: []ScramMechanism{ScramSHA256}}, ErrUnknownCredential},
		"no name":               {AlterUser{Put: []Credential{exampleCredential(ScramSHA256, 2)}}, ErrInvalidRequest},
		"half a key":            {AlterUser{Name: "alice", Put: []Credential{short}}, ErrInvalidRequest},
		"an unknown mechanism":  {AlterUser{Name: "alice", Put: []Credential{exampleCredential(3, 2)}}, ErrInvalidRequest},
	} {
		c.cmd.DecoyKey = DecoyKey{2}
		if err := rejection(t, im, &c.cmd); err != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	im = applyAll(t, im, &AlterUser{Name: "alice", Remove: []ScramMechanism{ScramSHA256}, DecoyKey: DecoyKey{2}})
	if _, ok := im.User("", "alice"); ok || im.DecoyKey() != (DecoyKey{1}) {
		t.Errorf("after the last credential: %v, decoys by %x", ok, im.DecoyKey())
	}
}

// TestNewPasswordBesideTheOld checks that the old password stays valid for a while if one login can be checked against
// both, and that the next change revokes it.
func TestNewPasswordBesideTheOld(t *testing.T) {
	derived := func(key byte, salt string) Credential {
		c := exampleCredential(ScramSHA256, key)
		c.Salt = []byte(salt)
		return c
	}
	put := func(c Credential, until int64) *AlterUser {
		return &AlterUser{Name: "alice", Put: []Credential{c}, DecoyKey: DecoyKey{1}, KeepOldUntil: until}
	}
	im := applyAll(t, NewImage(), put(derived(1, "s"), 0))
	if err := rejection(t, im, put(derived(2, "another"), 1000)); err != ErrDerivedOtherwise {
		t.Errorf("with another salt: %v", err)
	}
	im = applyAll(t, im, put(derived(2, "s"), 1000))
	alice, _ := im.User("", "alice")
	for now, want := range map[int64]bool{999: true, 1000: false} {
		if c, ok := alice.OlderCredential(ScramSHA256, now); ok != want || ok && c.StoredKey[0] != 1 {
			t.Errorf("at %d the old one counts: %v, %v", now, ok, c)
		}
	}
	im = applyAll(t, im, put(derived(3, "s"), 0))
	alice, _ = im.User("", "alice")
	if alice.Older != nil {
		t.Errorf("after the next change: %+v", alice)
	}
	im = applyAll(t, im, &AlterUser{Name: "alice", Put: []Credential{derived(4, "s")}, DecoyKey: DecoyKey{1}, EndLogins: true})
	alice, _ = im.User("", "alice")
	if alice.LoginsEnded != im.Index() {
		t.Errorf("logins of before %d have ended, want %d", alice.LoginsEnded, im.Index())
	}
}
