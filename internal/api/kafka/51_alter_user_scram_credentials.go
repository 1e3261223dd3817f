package kafka

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// AlterUserScramCredentials (51), v0. KIP-554. The changes for each user are atomic. The client sends a salted password,
// which is enough to authenticate, so only the verifier derived from it is stored.
func (a *API) alterUserScramCredentials(r *wire.Request) {
	req := r.Body.(*kmsg.AlterUserSCRAMCredentialsRequest)
	who := a.caller(r)
	changes := userChanges(who.tenant, req)
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	var work errgroup.Group
	work.SetLimit(concurrentProposals)
	for _, change := range changes {
		if change.err == nil {
			change.err = a.checkIntentEarly(ctx, &change.command)
		}
		before, exists := a.meta.Image().User(who.tenant, change.command.Name)
		if err := principal.CheckNewUser(change.command.Name); err != nil && !exists && len(change.command.Put) > 0 {
			change.fail(kerr.UnacceptableCredential, err.Error())
		}
		if change.err == nil && a.isSuperUser(who.tenant, change.command.Name) && !who.MayAsSuper() {
			change.fail(kerr.ClusterAuthorizationFailed, "only a super user may change a super user's password")
		}
		if change.err == nil && deletesUser(a.meta.Image(), &change.command) {
			change.err = a.demote(ctx, r, "User:"+change.command.Name) // first, so that a failure leaves no privilege
		}
		if change.err != nil {
			continue
		}
		work.Go(func() error {
			_, _ = rand.Read(change.command.DecoyKey[:])
			if change.keepOld > 0 {
				change.command.KeepOldUntil = a.now().Add(change.keepOld).UnixMilli()
			}
			_, change.err = a.meta.Propose(ctx, &change.command)
			if change.err == nil && exists && len(change.command.Put) > 0 {
				if m := change.leftUnchanged(before); m != "" {
					a.loggerOf(who.tenant).Warn("a password was changed for one mechanism only, so the old one may still be valid; "+
						"change or delete the other credential too, or run `chronik user password`", "user", change.command.Name, "unchanged", m)
				}
				change.err = a.endConsoleSessions(ctx, who.tenant, change.command.Name)
			}
			return nil
		})
	}
	_ = work.Wait() // each user has its own result
	resp := kmsg.NewAlterUserSCRAMCredentialsResponse()
	for _, change := range changes {
		result := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		result.User, result.ErrorCode, result.ErrorMessage = change.command.Name, a.codeOf(change.err), messageOf(change.err)
		resp.Results = append(resp.Results, result)
		if change.err == nil {
			a.loggerOf(who.tenant).Info("the credentials of a user have changed", "user", change.command.Name, "by", r.Session.Principal, "remote", r.Session.RemoteAddr)
		}
	}
	r.Reply(&resp)
}

// checkIntentEarly checks the intent of a command, and removes it, if the feature level does not let the metadata log do that. Two
// creations at the same moment can then both succeed.
func (a *API) checkIntentEarly(ctx context.Context, cmd *raftmeta.AlterUser) error {
	intent := cmd.Intent
	if intent == raftmeta.CreateOrChangeUser || a.meta.Image().FeatureLevel() >= raftmeta.ResilienceLevel {
		return nil
	}
	if err := a.meta.CatchUp(ctx); err != nil {
		return err
	}
	cmd.Intent = raftmeta.CreateOrChangeUser
	_, exists := a.meta.Image().User(cmd.Tenant, cmd.Name)
	return intent.Check(exists)
}

// endConsoleSessions deletes the sessions that a user has opened with an earlier password.
func (a *API) endConsoleSessions(ctx context.Context, tenant, user string) error {
	end := &raftmeta.RemoveTokens{Tenant: tenant}
	for t := range a.meta.Image().Tokens(tenant) {
		if t.Key && t.Name == keyscope.SessionName && t.Owner == "User:"+user {
			end.IDs = append(end.IDs, t.ID)
		}
	}
	if len(end.IDs) == 0 {
		return nil
	}
	_, err := a.meta.Propose(ctx, end)
	return err
}

// userChange is the requested change to one user.
type userChange struct {
	command raftmeta.AlterUser
	named   map[raftmeta.ScramMechanism]bool
	keepOld time.Duration // how long the old password stays valid
	err     error         // the first validation error
}

// userChanges lists the users in the order in which the request names them. It overwrites the salted passwords.
func userChanges(tenant string, req *kmsg.AlterUserSCRAMCredentialsRequest) (changes []*userChange) {
	of := map[string]*userChange{}
	find := func(name string, mechanism int8) *userChange {
		change := of[name]
		if change == nil {
			change = &userChange{command: raftmeta.AlterUser{Tenant: tenant, Name: name}, named: map[raftmeta.ScramMechanism]bool{}}
			of[name] = change
			changes = append(changes, change)
		}
		m := raftmeta.ScramMechanism(mechanism)
		if err := sasl.CheckName(name); err != nil {
			change.fail(kerr.UnacceptableCredential, err.Error())
		} else if authn.MechanismOf(m) == "" {
			change.fail(kerr.UnsupportedSaslMechanism, fmt.Sprintf("there is no SCRAM mechanism %d", mechanism))
		} else if change.named[m] {
			change.fail(kerr.DuplicateResource, "the request changes the same credential more than once")
		}
		change.named[m] = true
		return change
	}
	for _, d := range req.Deletions {
		change := find(d.Name, d.Mechanism)
		change.command.Remove = append(change.command.Remove, raftmeta.ScramMechanism(d.Mechanism))
	}
	for _, u := range req.Upsertions {
		if change := find(u.Name, u.Mechanism); change.err == nil {
			change.put(&u)
		}
		clear(u.SaltedPassword)
	}
	return changes
}

// leftUnchanged returns a mechanism whose credential stays while the change replaces another, or "". As in Kafka, it must stay:
// tools set each mechanism in its own request, so deleting it would lock out its clients.
func (c *userChange) leftUnchanged(before *raftmeta.User) sasl.Mechanism {
	replaces := slices.ContainsFunc(c.command.Put, func(put raftmeta.Credential) bool {
		_, had := before.Credential(put.Mechanism)
		return had
	})
	for _, old := range before.Credentials {
		if replaces && !c.named[old.Mechanism] {
			return authn.MechanismOf(old.Mechanism)
		}
	}
	return ""
}

func (c *userChange) fail(code *kerr.Error, text string) {
	if c.err == nil {
		c.err = refuse(code, text)
	}
}

// VerifierTag is a credential's tagged field (KIP-482) that holds the stored key followed by the server key, instead of
// a salted password. It is used to import users from another cluster without knowing their passwords.
const VerifierTag = 10_001

// More tagged fields of a credential.
const (
	// SaltTag, set on a user in DescribeUserScramCredentials, requests the salts, which the response carries under the
	// same tag. They are not secret, since any client that starts authenticating gets them. A new password must be
	// derived with them if the old one is to stay valid.
	SaltTag = 10_002
	// KeepOldTag keeps the old password valid for a number of milliseconds, as a big-endian uint64.
	KeepOldTag = 10_003
	// EndLoginsTag, which is empty, ends the connections, tokens and API keys of the user.
	EndLoginsTag = sasl.EndLoginsTag
)

// maxKeepOld is more than enough time to roll out a new password to all clients.
const maxKeepOld = 90 * 24 * time.Hour

// put adds a credential whose mechanism is known.
func (c *userChange) put(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) {
	number := raftmeta.ScramMechanism(u.Mechanism)
	m := authn.MechanismOf(number)
	var keys []byte
	var keepOld uint64
	u.UnknownTags.Each(func(tag uint32, value []byte) {
		switch {
		case tag == VerifierTag:
			keys = slices.Clone(value)
		case tag == KeepOldTag && len(value) != 8:
			keepOld = math.MaxUint64 // a malformed tag becomes a value that is rejected
		case tag == KeepOldTag:
			keepOld = binary.BigEndian.Uint64(value)
		case tag == EndLoginsTag:
			c.command.EndLogins = true
		case tag == sasl.CreateUserTag:
			c.command.Intent = raftmeta.CreateUser
		case tag == sasl.ChangeUserTag:
			c.command.Intent = raftmeta.ChangeUser
		}
	})
	switch {
	case keepOld > uint64(maxKeepOld.Milliseconds()):
		c.fail(kerr.InvalidRequest, fmt.Sprintf("the old password can stay valid for at most %v", maxKeepOld))
		return
	case u.Iterations < sasl.LeastIterations || u.Iterations > sasl.MostIterations:
		c.fail(kerr.UnacceptableCredential, fmt.Sprintf("%d iterations: want %d to %d", u.Iterations, sasl.LeastIterations, sasl.MostIterations))
		return
	case keys != nil && len(keys) != 2*m.KeyBytes():
		c.fail(kerr.UnacceptableCredential, fmt.Sprintf("keys of %d bytes: %s has two of %d", len(keys), m, m.KeyBytes()))
		return
	case keys == nil && len(u.SaltedPassword) != m.KeyBytes():
		c.fail(kerr.UnacceptableCredential, fmt.Sprintf("a salted password of %d bytes: %s has %d", len(u.SaltedPassword), m, m.KeyBytes()))
		return
	case len(u.Salt) > maxSalt:
		c.fail(kerr.UnacceptableCredential, fmt.Sprintf("a salt of %d bytes: at most %d", len(u.Salt), maxSalt))
		return
	}
	c.keepOld = max(c.keepOld, time.Duration(keepOld)*time.Millisecond)
	v := sasl.Verifier{Salt: u.Salt, Iterations: int(u.Iterations)}
	if keys != nil {
		v.StoredKey, v.ServerKey = keys[:m.KeyBytes()], keys[m.KeyBytes():]
	} else {
		v = m.FromSalted(u.SaltedPassword, u.Salt, int(u.Iterations))
	}
	c.command.Put = append(c.command.Put, raftmeta.Credential{
		Mechanism: number, Iterations: u.Iterations, Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
	})
}

const maxSalt = 1024
