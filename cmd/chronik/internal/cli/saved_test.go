package cli

import (
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// TestSecretsAsTheyAreSaved gives a node and its client every certificate, key and password as Windows saves them.
func TestSecretsAsTheyAreSaved(t *testing.T) {
	dump := textOf(t, "testdata/kafka-users.txt")
	for way, encode := range map[string]func(...string) string{
		"joined by cat": func(parts ...string) string { return "\ufeff" + strings.Join(parts, "\ufeff") },
		"UTF-16": func(parts ...string) string {
			text, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.Join(parts, ""))
			return text
		},
	} {
		t.Run(way, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			save := func(path string, parts ...string) {
				for i := range parts {
					parts[i] = strings.ReplaceAll(parts[i], "\n", "\r\n")
				}
				if err := os.WriteFile(path, []byte(encode(parts...)), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for _, who := range []string{"node", "peer", "client"} { // the relevant CA comes second in its file
				testca.Authority(t, "not "+who).Write(t, "other.ca", "")
				authority := testca.Authority(t, who)
				authority.Write(t, who+".ca", "")
				authority.Issue(t, pkix.Name{CommonName: who}, time.Now().Add(time.Hour)).Write(t, who+".crt", who+".key")
				save(who+".ca", textOf(t, "other.ca"), textOf(t, who+".ca"))
				save(who+".crt", textOf(t, who+".crt"))
				save(who+".key", textOf(t, who+".key"))
			}
			local := filepath.Join(dir, "data", broker.LocalSocket)
			address, err := fleet.FreeAddress("127.0.0.1")
			if err != nil {
				t.Fatal(err)
			}
			start(t, nil, strings.Fields(`serve --data-dir data --kafka-listen `+address+`
				--peer-listen 127.0.0.1:0 --gossip-listen 127.0.0.1:0 --http-listen 127.0.0.1:0
				--kafka-tls required --tls-cert node.crt --tls-key node.key --tls-client-ca client.ca --kafka-auth required
				--peer-tls-cert peer.crt --peer-tls-key peer.key --peer-tls-ca peer.ca`)...)
			eventually(t, "Created topic t with 2 partitions.\n", "topic", "create", "t", "--partitions", "2", "--bootstrap-server", local)
			client := func(stdin, line string) string {
				t.Helper()
				return ok(t, stdin, strings.Fields(line+" --tls-ca node.ca --tls-cert client.crt --tls-key client.key --bootstrap-server "+address)...)
			}
			save("password", "Zürich 1\n")
			client("", "user create carol --new-password-file password")
			client(encode("Zürich 1\r\n"), "user create dave --new-password-file -")
			client("", "topic list --user dave --password-file password")
			t.Setenv("CHRONIK_PASSWORD", "Zürich 1") // as an application has it
			client("", "topic list --user carol")

			save("dump", dump)
			if got := client("", "user import dump"); !strings.Contains(got, "Imported 2 users") {
				t.Errorf("import: %q", got)
			}
		})
	}
}

func textOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
