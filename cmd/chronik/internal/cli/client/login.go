package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	ksasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/textfile"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
	"github.com/chronik-stream/chronik/internal/security/sasl"
)

// PasswordVariable holds the password of --user. There is no flag for it: others on the machine can read command lines.
const PasswordVariable = "CHRONIK_PASSWORD"

// loginFlags are the flags for authentication and TLS.
type loginFlags struct {
	User         string `help:"Authenticate as this user. The password comes from CHRONIK_PASSWORD or --password-file." placeholder:"NAME"`
	PasswordFile string `help:"File with the password of --user; - prompts for it." placeholder:"FILE"`
	Tenant       string `help:"Act in this tenant as a super user of the cluster. A tenant's own users give it in --user instead: acme/alice." placeholder:"NAME"`
	TLSCA        string `name:"tls-ca" help:"Use TLS and trust this CA bundle (PEM), or system for the machine's CAs." placeholder:"FILE"`
	TLSCert      string `name:"tls-cert" help:"Client certificate (PEM) for mTLS authentication." placeholder:"FILE"`
	TLSKey       string `name:"tls-key" help:"Private key of --tls-cert, PEM." placeholder:"FILE"`

	known sasl.Secret `kong:"-"` // set once the user has been prompted
}

// localUser is appended to a tenant's name to log in as the owner of the data directory, who needs no password on the
// local socket.
const localUser = "/@local"

// name returns the user name to authenticate with.
func (f *loginFlags) name() (string, error) {
	switch {
	case f.Tenant == "":
		return f.User, nil
	case f.User == "":
		return "", cmdline.WrongUse("--tenant needs --user, a super user of the cluster; or the path of admin.sock in --bootstrap-server")
	case strings.Contains(f.User, "/"):
		return "", cmdline.WrongUse("--user %s belongs to a tenant, and acts there: leave out --tenant", f.User)
	}
	return f.Tenant + "/@" + f.User, nil
}

// InTenant reports whether the command acts in a tenant other than the default one.
func (f *loginFlags) InTenant() bool { return f.Tenant != "" || strings.Contains(f.User, "/") }

// password returns the password of --user.
func (f *loginFlags) password(a *App) (_ sasl.Secret, err error) {
	if f.known != "" {
		return f.known, nil
	}
	f.known = sasl.Secret(os.Getenv(PasswordVariable))
	if f.PasswordFile != "" {
		f.known, err = a.ReadPassword(f.PasswordFile, "Password of "+f.User+": ")
		if err != nil {
			return "", err
		}
	}
	if f.known == "" {
		return "", cmdline.WrongUse("--user %s needs a password, in %s or --password-file", f.User, PasswordVariable)
	}
	return f.known, nil
}

// options returns one set of client options for each authentication mechanism to try, because a user may have a
// credential for only one.
func (f *loginFlags) options(a *App) (ways [][]kgo.Opt, err error) {
	var common []kgo.Opt
	if f.TLSCA != "" {
		config, err := f.tls()
		if err != nil {
			return nil, err
		}
		common = append(common, kgo.DialTLSConfig(config))
	}
	name, err := f.name()
	if err != nil {
		return nil, err
	}
	if name == "" {
		if f.PasswordFile != "" {
			return nil, cmdline.WrongUse("--password-file needs --user")
		}
		return [][]kgo.Opt{common}, nil
	}
	password, err := f.password(a)
	if err != nil {
		return nil, err
	}
	login := scram.Auth{User: name, Pass: string(password)}
	for _, m := range []ksasl.Mechanism{login.AsSha256Mechanism(), login.AsSha512Mechanism()} {
		ways = append(ways, append(common[:len(common):len(common)], kgo.SASL(m)))
	}
	return ways, nil
}

func (f *loginFlags) tls() (*tls.Config, error) {
	config, err := tlsport.Client(textfile.Read, f.TLSCA, f.TLSCert, f.TLSKey)
	if err != nil {
		return nil, fmt.Errorf("--%w", err)
	}
	return config, nil
}

// explainLogin adds advice to an authentication error.
func (f *loginFlags) explainLogin(err error) error {
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed) && f.Tenant != "":
		return fmt.Errorf("authentication of %s failed: %w\nWith --tenant, that also happens if tenant %s does not exist, "+
			"or if the user is not a super user of the cluster", f.User, err, f.Tenant)
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("authentication of %s failed: %w", f.User, err)
	case f.User == "" && f.TLSCA == "":
		return fmt.Errorf("%w\nIf the node requires authentication or TLS, add --user or --tls-ca", err)
	case f.TLSCA == "":
		return fmt.Errorf("%w\nIf the node requires TLS, add --tls-ca", err)
	}
	return err
}

// ReadPassword reads a password from the first line of a file, or prompts for it.
func (a *App) ReadPassword(file, question string) (sasl.Secret, error) {
	var line string
	if file == "-" {
		from, done := a.passwordSource()
		defer done()
		show := hideInput(from.Stdin)
		defer show()
		fmt.Fprint(a.Stderr, question)
		text, err := from.readLine()
		fmt.Fprintln(a.Stderr)
		line = text
		if err != nil && line == "" {
			return "", fmt.Errorf("read a password: %w", err)
		}
	} else {
		text, err := textfile.Read(file)
		if err != nil {
			return "", fmt.Errorf("read a password: %w", err)
		}
		line, _, _ = strings.Cut(string(text), "\n")
	}
	line = strings.TrimRight(line, "\r\n")
	if line == "" {
		return "", errors.New("the password is empty")
	}
	if strings.Contains(line, "\ufffd") { // which stands for invalid UTF-16
		return "", errors.New("the password has a character that cannot be read: save it as UTF-8")
	}
	return sasl.Secret(line), nil
}
