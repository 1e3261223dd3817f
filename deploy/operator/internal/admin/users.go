package admin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"hash"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// saltTag is Chronik's tagged field that asks DescribeUserScramCredentials for the salts.
	saltTag    = 10_002
	iterations = 4096
)

// mechanisms maps the SCRAM mechanism numbers of the Kafka protocol to their hashes.
var mechanisms = map[int8]func() hash.Hash{1: sha256.New, 2: sha512.New}

// Login is a user name and a password.
type Login struct{ User, Password string }

// salt depends on the password, so the salt that a broker reports shows whether it has this password, without a login
// attempt and without a hash in a status. Salts are public; the secret key keeps them from revealing anything.
func (l Login) salt(key []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(l.User + "\x00" + l.Password))
	return mac.Sum(nil)
}

// Credentials are a user's salts by mechanism.
type Credentials map[int8][]byte

// Credentials returns the credentials of the named users that have any.
func (c *Conn) Credentials(ctx context.Context, users ...string) (map[string]Credentials, error) {
	found, req := map[string]Credentials{}, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range users {
		user := kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name}
		user.UnknownTags.Set(saltTag, nil)
		req.Users = append(req.Users, user)
	}
	resp, err := request[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, c, req)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Results {
		if err := failure(r.ErrorCode, r.ErrorMessage); errors.Is(err, kerr.ResourceNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		found[r.User] = Credentials{}
		for _, info := range r.CredentialInfos {
			info.UnknownTags.Each(func(tag uint32, salt []byte) {
				if tag == saltTag {
					found[r.User][info.Mechanism] = salt
				}
			})
		}
	}
	return found, failure(resp.ErrorCode, resp.ErrorMessage)
}

// SetPassword sets a user's password, unless the user's credentials already match it.
func (c *Conn) SetPassword(ctx context.Context, l Login, current Credentials, saltKey []byte) error {
	req, salt := kmsg.NewPtrAlterUserSCRAMCredentialsRequest(), l.salt(saltKey)
	for number, newHash := range mechanisms {
		if bytes.Equal(current[number], salt) {
			continue
		}
		salted, err := pbkdf2.Key(newHash, l.Password, salt, iterations, newHash().Size())
		if err != nil {
			return err
		}
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: l.User, Mechanism: number, Iterations: iterations, Salt: salt, SaltedPassword: salted,
		})
	}
	return c.alterCredentials(ctx, req)
}

// DeleteCredentials deletes a user, with its connections, tokens and API keys.
func (c *Conn) DeleteCredentials(ctx context.Context, user string, current Credentials) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for number := range current {
		req.Deletions = append(req.Deletions,
			kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user, Mechanism: number})
	}
	return c.alterCredentials(ctx, req)
}

func (c *Conn) alterCredentials(ctx context.Context, req *kmsg.AlterUserSCRAMCredentialsRequest) error {
	if len(req.Upsertions)+len(req.Deletions) == 0 {
		return nil
	}
	resp, err := request[*kmsg.AlterUserSCRAMCredentialsResponse](ctx, c, req)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		err = cmp.Or(err, failure(r.ErrorCode, r.ErrorMessage))
	}
	return err
}
