package kafka

import (
	"testing"

	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestAPasswordThatStaysForOneMechanismIsNoticed(t *testing.T) {
	both := []raftmeta.Credential{{Mechanism: raftmeta.ScramSHA256}, {Mechanism: raftmeta.ScramSHA512}}
	for name, c := range map[string]struct {
		had, put []raftmeta.Credential
		want     sasl.Mechanism
	}{
		"one of two is replaced": {both, both[1:], sasl.SCRAM256},
		"both are replaced":      {both, both, ""},
		"the only one":           {both[1:], both[1:], ""},
		"a second is added":      {both[:1], both[1:], ""},
	} {
		change := userChange{command: raftmeta.AlterUser{Put: c.put}, named: map[raftmeta.ScramMechanism]bool{}}
		for _, put := range c.put {
			change.named[put.Mechanism] = true
		}
		if got := change.leftUnchanged(&raftmeta.User{Credentials: c.had}); got != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
