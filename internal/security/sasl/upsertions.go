package sasl

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"hash"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Empty tagged fields of a new credential in AlterUserScramCredentials. Without the last two, a user is created or changed, as in Kafka.
const (
	EndLoginsTag  = 10_004 // end the connections, tokens and API keys of the user
	CreateUserTag = 10_005 // fail if the user exists
	ChangeUserTag = 10_006 // fail unless the user exists
)

// Upsertions returns the credentials of a password for all SCRAM mechanisms, each with some empty tagged fields.
func Upsertions(user string, password Secret, iterations int32, tags ...uint32) (all []kmsg.AlterUserSCRAMCredentialsRequestUpsertion, _ error) {
	for i, digest := range []func() hash.Hash{sha256.New, sha512.New} { // in the order of Kafka's numbers for them
		salt := make([]byte, SaltBytes)
		_, _ = rand.Read(salt)
		salted, err := pbkdf2.Key(digest, string(password), salt, int(iterations), digest().Size())
		if err != nil {
			return nil, err
		}
		u := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: user, Mechanism: int8(i + 1), Iterations: iterations, Salt: salt, SaltedPassword: salted}
		for _, tag := range tags {
			u.UnknownTags.Set(tag, nil)
		}
		all = append(all, u)
	}
	return all, nil
}
