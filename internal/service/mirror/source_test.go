package mirror

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSourceFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("password", "\ufeffs3cret\r\n")
	const address = "bootstrap-server: 127.0.0.1:1\n"
	for text, want := range map[string]string{
		address: "",
		"\ufeffbootstrap-server: [127.0.0.1:1, 127.0.0.1:2]\r\n":            "",
		address + "user: a\npassword-file: password\nsasl-mechanism: plain": "",
		"":                                    "bootstrap-server is missing",
		"s3cret":                              "the keys are",
		address + "user: a\npassword: s3cret": "field password not found",
		address + "user: a\npassword-file: s3cret":                           "cannot read password-file",
		address + "user: a":                                                  "needs both",
		address + "user: a\npassword-file: password\nsasl-mechanism: GSSAPI": "must be SCRAM",
		address + "tls-ca: password":                                         "no PEM certificate",
		address + "tls-cert: a\ntls-key: b":                                  "needs tls-cert, tls-key and tls-ca",
		"bootstrap-server: SASL_SSL://a:s3cret@127.0.0.1:1":                  "without a scheme",
	} {
		write("old.yaml", text)
		_, err := loadSource(dir, "old")
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret")) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	write("old.yaml", address)
	for _, name := range []string{"../" + filepath.Base(dir) + "/old", "./old", "", "missing"} {
		if _, err := loadSource(dir, name); stateOf(err) != SourceFile {
			t.Errorf("source %q: %v", name, err)
		}
	}
}
