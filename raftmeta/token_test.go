package raftmeta

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func (w *twin) followToken(cmd Command) {
	switch x := cmd.(type) {
	case *PutToken:
		w.tokens[GroupKey{x.Token.Tenant, x.Token.ID}] = x.Token
	case *RemoveTokens:
		for _, id := range x.IDs {
			key := GroupKey{x.Tenant, id}
			if expires := w.tokens[key].ExpiresAt; x.ExpiredAt == 0 || expires != 0 && expires <= x.ExpiredAt {
				delete(w.tokens, key)
			}
		}
	}
}

// endTokensOf models what deleting a user does to the user's tokens.
func (w *twin) endTokensOf(user GroupKey) {
	maps.DeleteFunc(w.tokens, func(key GroupKey, x Token) bool { return key.Tenant == user.Tenant && x.Owner == "User:"+user.ID })
}

func (w *twin) compareTokens(t *rapid.T, im *Image) {
	found := map[GroupKey]Token{}
	for x := range im.AllTokens() {
		found[GroupKey{x.Tenant, x.ID}] = *x
	}
	if diff := cmp.Diff(w.tokens, found); diff != "" || int(im.usage[tokenCount]) != len(found) {
		t.Fatalf("%d tokens: %s", int(im.usage[tokenCount]), diff)
	}
}

func TestTokenRules(t *testing.T) {
	alice := &AlterUser{Tenant: "tenant", Name: "alice", Put: []Credential{exampleCredential(ScramSHA256, 1)}, DecoyKey: DecoyKey{1}}
	there := exampleToken("there")
	im := applyAll(t, NewImage(), &PutTenant{Tenant{Name: "tenant"}}, alice, &PutToken{Token: there, OfUser: true})
	renewed, stolen, bobs, nameless := there, there, exampleToken("new"), exampleToken("")
	renewed.ExpiresAt, stolen.Hash, bobs.Owner = 3000, [32]byte{2}, "User:bob"
	for name, c := range map[string]struct {
		cmd  Command
		want error
	}{
		"renewed":                         {&PutToken{Token: renewed, Renews: true, OfUser: true}, nil},
		"renewed after its end":           {&PutToken{Token: exampleToken("gone"), Renews: true}, ErrUnknownToken},
		"another secret for the same id":  {&PutToken{Token: stolen}, ErrInvalidRequest},
		"without an id":                   {&PutToken{Token: nameless}, ErrInvalidRequest},
		"of a user that is gone":          {&PutToken{Token: bobs, OfUser: true}, ErrUnknownUser},
		"of somebody without a password":  {&PutToken{Token: bobs}, nil},
		"one that was never there to end": {&RemoveTokens{Tenant: "tenant", IDs: []string{"gone"}}, nil},
	} {
		if err := rejection(t, im, c.cmd); err != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	has := func(im *Image) bool { _, ok := im.Token("tenant", "there"); return ok }
	end := &RemoveTokens{Tenant: "tenant", IDs: []string{"there"}, ExpiredAt: there.ExpiresAt}
	if has(applyAll(t, im, end)) || !has(applyAll(t, im, &PutToken{Token: renewed, Renews: true}, end)) {
		t.Error("an expired token stays, or a renewed one ends")
	}
	if has(applyAll(t, im, &AlterUser{Tenant: "tenant", Name: "alice", Remove: []ScramMechanism{ScramSHA256}, DecoyKey: DecoyKey{1}})) {
		t.Error("a token outlives its user")
	}
}
