package security

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/base/textfile"
)

type userImportCmd struct {
	client.Flags
	File string `arg:"" help:"Output of kafka-dump-log.sh --cluster-metadata-decoder for Kafka's metadata log; - reads standard input."`
}

// Help returns the text that --help prints in addition to the flags.
func (*userImportCmd) Help() string {
	return `The import copies SCRAM credentials, so users keep their passwords. Create the file on a controller of the Kafka cluster:

  kafka-dump-log.sh --cluster-metadata-decoder \
    --files "$(ls -dU DIR/__cluster_metadata-0/*.checkpoint DIR/__cluster_metadata-0/*.log | paste -sd,)" >users.txt`
}

// importedCredential is a USER_SCRAM_CREDENTIAL_RECORD, or the record that removes one, which has only a name and a
// mechanism.
type importedCredential struct {
	Name       string
	Mechanism  int8
	Salt       []byte
	StoredKey  []byte
	ServerKey  []byte
	Iterations int32
}

// dumpedCredentials returns the credentials that exist at the end of a dump, sorted by user and mechanism.
func dumpedCredentials(dump io.Reader) ([]importedCredential, error) {
	type key struct {
		name      string
		mechanism int8
	}
	last := map[key]importedCredential{}
	in := bufio.NewScanner(dump)
	in.Buffer(nil, 64<<20)
	for in.Scan() {
		_, payload, ok := strings.Cut(in.Text(), "payload: ")
		if !ok || !strings.Contains(payload, "USER_SCRAM_CREDENTIAL_RECORD") {
			continue
		}
		var record struct {
			Type string
			Data importedCredential
		}
		if err := json.Unmarshal([]byte(payload), &record); err != nil {
			return nil, fmt.Errorf("a credential cannot be read: %w", err)
		}
		of := key{record.Data.Name, record.Data.Mechanism}
		if record.Type == "USER_SCRAM_CREDENTIAL_RECORD" {
			last[of] = record.Data
		} else {
			delete(last, of)
		}
	}
	return slices.SortedFunc(maps.Values(last), func(x, y importedCredential) int {
		return cmp.Or(strings.Compare(x.Name, y.Name), cmp.Compare(x.Mechanism, y.Mechanism))
	}), in.Err()
}

func (c *userImportCmd) ReadsStdin() bool { return c.File == "-" }

func (c *userImportCmd) Run(a *client.App) error {
	dump := a.Input()
	if c.File != "-" {
		file, err := os.Open(c.File)
		if err != nil {
			return err
		}
		defer file.Close()
		dump = file
	}
	credentials, err := dumpedCredentials(textfile.NewReader(dump))
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	if len(credentials) == 0 {
		return fmt.Errorf("%s has no USER_SCRAM_CREDENTIAL_RECORD: was it made with --cluster-metadata-decoder?", c.File)
	}
	var upsertions []kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	for i := range credentials {
		upsertions = append(upsertions, credentials[i].upsertion())
	}
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		imported, failed := putCredentials(ctx, cl, upsertions)
		if imported == nil {
			return failed
		}
		if a.JSON {
			return errors.Join(failed, a.PrintJSON(map[string]any{"imported": imported}))
		}
		_, err := fmt.Fprintf(a.Stdout, "Imported %d users. Their passwords are unchanged.\n", len(imported))
		return errors.Join(failed, err)
	})
}

// upsertion sends the keys of a credential in place of a salted password. Apache Kafka rejects such a request and
// changes nothing.
func (c *importedCredential) upsertion() kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	u.Name, u.Mechanism, u.Iterations, u.Salt, u.SaltedPassword = c.Name, c.Mechanism, c.Iterations, c.Salt, []byte{}
	u.UnknownTags.Set(broker.VerifierTag, slices.Concat(c.StoredKey, c.ServerKey))
	return u
}

// putCredentials returns the users that were imported, or nil if there was no response, and the errors of the others.
func putCredentials(ctx context.Context, cl *kgo.Client, upsertions []kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (done []string, err error) {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions = upsertions
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	done, failed := []string{}, []error(nil)
	for _, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			failed = append(failed, fmt.Errorf("user %s: %w", r.User, client.Detailed(err, client.StringOf(r.ErrorMessage))))
			continue
		}
		done = append(done, r.User)
	}
	return done, errors.Join(failed...)
}
