package mirror

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.yaml.in/yaml/v3"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/textfile"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
)

const (
	// requestWait bounds a request to the source, other than a fetch.
	requestWait = 10 * time.Second
	// transferWait is how long a fetch response may take to arrive.
	transferWait = 30 * time.Second
	// maxResponseBytes is above the 100 MiB that Kafka accepts in one request by default.
	maxResponseBytes = 128 << 20
)

// sourceFile is NAME.yaml in the directory of sources. Its keys are those of a CLI profile, and sasl-mechanism.
type sourceFile struct {
	BootstrapServer addresses `yaml:"bootstrap-server"`
	User            string    `yaml:"user"`
	PasswordFile    string    `yaml:"password-file"`
	Mechanism       string    `yaml:"sasl-mechanism"`
	TLSCA           string    `yaml:"tls-ca"`
	TLSCert         string    `yaml:"tls-cert"`
	TLSKey          string    `yaml:"tls-key"`
}

// addresses is a list, or one string with commas.
type addresses []string

// UnmarshalYAML implements yaml.Unmarshaler.
func (a *addresses) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode {
		*a = config.SplitList(node.Value)
		return nil
	}
	return node.Decode((*[]string)(a))
}

// source says how to reach a cluster.
type source struct {
	options    []kgo.Opt
	tls        *tls.Config      // nil for plaintext
	mechanisms []sasl.Mechanism // to try in turn, because a user may have a credential for only one
	digest     string           // of all files that were read
}

var (
	sourceName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)
	// quotedValue matches what a YAML error repeats of the file, which may be a misplaced password, and a Go name.
	quotedValue = regexp.MustCompile(" `[^`]*`| in(to| type) mirror.sourceFile")

	errNoSources = stop(SourceFile, errors.New("the node was started without --mirror-sources; restart every node with that flag"))
)

// loadSource reads the files of a source.
func loadSource(dir, name string) (*source, error) {
	if dir == "" {
		return nil, errNoSources
	}
	if !sourceName.MatchString(name) || strings.HasSuffix(name, ".yaml") {
		return nil, stop(SourceFile, fmt.Errorf("%.100q is not the name of a source: give NAME for the file NAME.yaml in --mirror-sources", name))
	}
	files := sourceReader{dir, sha256.New()}
	s, err := files.load(name + ".yaml")
	if err != nil {
		return nil, stop(SourceFile, fmt.Errorf("%s: %w", filepath.Join(dir, name+".yaml"), err))
	}
	s.digest = string(files.digest.Sum(nil))
	return s, nil
}

// sourceReader reads files, whose paths may be relative to dir.
type sourceReader struct {
	dir    string
	digest hash.Hash
}

func (r sourceReader) read(path string) ([]byte, error) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(r.dir, path)
	}
	text, err := textfile.ReadRegular(path)
	r.digest.Write(text)
	return text, err
}

func (r sourceReader) load(name string) (*source, error) {
	text, err := r.read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("no such file: create it on every node, with the extension .yaml and the line `bootstrap-server: HOST:PORT`")
	}
	if err != nil {
		return nil, err
	}
	var f sourceFile
	if err := textfile.DecodeYAML(text, &f); err != nil {
		return nil, fmt.Errorf("%s; write one `KEY: VALUE` on each line; "+
			"the keys are bootstrap-server, user, password-file, sasl-mechanism, tls-ca, tls-cert and tls-key",
			strings.Join(strings.Fields(quotedValue.ReplaceAllString(err.Error(), "")), " "))
	}
	if err := f.check(); err != nil {
		return nil, err
	}
	s := &source{mechanisms: []sasl.Mechanism{nil}, options: []kgo.Opt{
		kgo.SeedBrokers(f.BootstrapServer...), kgo.ClientID("chronik-mirror"), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(transferWait), kgo.BrokerMaxReadBytes(maxResponseBytes),
		kgo.RequestRetries(max(len(f.BootstrapServer), 4)),
	}}
	if f.TLSCA != "" {
		s.tls, err = tlsport.Client(r.read, f.TLSCA, f.TLSCert, f.TLSKey)
		if err != nil {
			return nil, err
		}
	}
	if f.User != "" {
		s.mechanisms, err = r.mechanisms(&f)
	}
	return s, err
}

func (f *sourceFile) check() error {
	switch {
	case len(f.BootstrapServer) == 0:
		return errors.New("bootstrap-server is missing")
	case strings.ContainsAny(strings.Join(f.BootstrapServer, ""), "/@"):
		return errors.New("bootstrap-server takes HOST:PORT, without a scheme or credentials; for TLS, set tls-ca")
	case (f.User == "") != (f.PasswordFile == ""), f.Mechanism != "" && f.User == "":
		return errors.New("SASL needs both user and password-file")
	case (f.TLSCert == "") != (f.TLSKey == ""), f.TLSCert != "" && f.TLSCA == "":
		return errors.New("a client certificate needs tls-cert, tls-key and tls-ca")
	}
	return nil
}

// mechanisms includes PLAIN only on request, because it reveals the password to the server.
func (r sourceReader) mechanisms(f *sourceFile) ([]sasl.Mechanism, error) {
	text, err := r.read(f.PasswordFile)
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathError.Err // the path may be a misplaced password
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read password-file: %w", err)
	}
	password, _, _ := strings.Cut(string(text), "\n")
	login := scram.Auth{User: f.User, Pass: strings.TrimRight(password, "\r")}
	if login.Pass == "" {
		return nil, errors.New("the first line of password-file is empty")
	}
	byName := map[string][]sasl.Mechanism{
		"":              {login.AsSha512Mechanism(), login.AsSha256Mechanism()},
		"SCRAM-SHA-256": {login.AsSha256Mechanism()},
		"SCRAM-SHA-512": {login.AsSha512Mechanism()},
		"PLAIN":         {plain.Auth{User: login.User, Pass: login.Pass}.AsMechanism()},
	}
	if list := byName[strings.ToUpper(f.Mechanism)]; list != nil {
		return list, nil
	}
	return nil, errors.New("sasl-mechanism must be SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN")
}
