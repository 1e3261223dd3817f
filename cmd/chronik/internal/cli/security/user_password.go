package security

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/security/sasl"
)

type userPasswordCmd struct {
	client.Flags
	client.ConfirmFlags
	newPassword
	KeepOld time.Duration `help:"Keep the old password valid for this long, while you update the clients." placeholder:"24h" xor:"old" env:"-"`
	Revoke  bool          `help:"For a leaked password: also close the user's connections and delete its delegation tokens and API keys." xor:"old" env:"-"`
	Name    string        `arg:"" complete:"user" help:"Name of the user."`
}

func (c *userPasswordCmd) Question() string {
	if !c.Revoke {
		return ""
	}
	return "Delete the API keys and delegation tokens of " + c.Name
}

func (c *userPasswordCmd) Run(a *client.App) error {
	if c.KeepOld < 0 {
		return cmdline.WrongUse("--keep-old %v: want a time like 24h", c.KeepOld)
	}
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		adm := kadm.NewClient(cl)
		if exists, err := hasUser(ctx, adm, c.Name); err != nil {
			return err
		} else if !exists {
			return fmt.Errorf("there is no user %s: `chronik user create %s` makes one", c.Name, c.Name)
		}
		if c.KeepOld == 0 && !c.Revoke {
			return c.give(ctx, a, cl, c.Name, sasl.ChangeUserTag)
		}
		password, iterations, err := c.choose(a, c.Name)
		if err == nil {
			err = c.replace(ctx, cl, password, iterations)
		}
		if err != nil {
			return err
		}
		return c.show(a, c.Name, password)
	})
}

// scramMechanisms maps the numbers of the Kafka protocol to mechanisms.
var scramMechanisms = map[int8]sasl.Mechanism{1: sasl.SCRAM256, 2: sasl.SCRAM512}

// replace sets the new password. If the old password stays valid, the new one is derived with the same salt and
// iterations, because the server must send those before it knows which password the client has.
func (c *userPasswordCmd) replace(ctx context.Context, cl *kgo.Client, password sasl.Secret, iterations int32) error {
	credentials, err := derivations(ctx, cl, c.Name)
	if err != nil {
		return err
	}
	if c.Revoke { // the cluster supports revocation, as checked above
		credentials = nil
		for number := range scramMechanisms {
			salt := make([]byte, sasl.SaltBytes)
			_, _ = rand.Read(salt)
			credentials = append(credentials, importedCredential{Name: c.Name, Mechanism: number, Iterations: iterations, Salt: salt})
		}
	}
	var upsertions []kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	for _, one := range credentials {
		v, err := scramMechanisms[one.Mechanism].Derive(password, one.Salt, int(one.Iterations))
		if err != nil {
			return err
		}
		one.StoredKey, one.ServerKey = v.StoredKey, v.ServerKey
		u := one.upsertion()
		u.UnknownTags.Set(sasl.ChangeUserTag, nil)
		if c.KeepOld > 0 {
			u.UnknownTags.Set(broker.KeepOldTag, binary.BigEndian.AppendUint64(nil, uint64(c.KeepOld.Milliseconds())))
		}
		if c.Revoke {
			u.UnknownTags.Set(broker.EndLoginsTag, nil)
		}
		upsertions = append(upsertions, u)
	}
	_, err = putCredentials(ctx, cl, upsertions)
	return err
}

// derivations returns the salts and iteration counts of a user's credentials.
func derivations(ctx context.Context, cl *kgo.Client, user string) (found []importedCredential, err error) {
	asked := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
	asked.Name = user
	asked.UnknownTags.Set(broker.SaltTag, nil)
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.Users = append(req.Users, asked)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, client.Detailed(err, client.StringOf(r.ErrorMessage))
		}
		for _, c := range r.CredentialInfos {
			var salt []byte
			c.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == broker.SaltTag {
					salt = value
				}
			})
			if salt == nil {
				return nil, errors.New("this cluster cannot keep the old password, or end its logins: give a new one without --keep-old and --revoke")
			}
			found = append(found, importedCredential{Name: user, Mechanism: c.Mechanism, Iterations: c.Iterations, Salt: salt})
		}
	}
	return found, nil
}
