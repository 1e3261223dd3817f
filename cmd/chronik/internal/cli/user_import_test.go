package cli

import (
	"os"
	"strings"
	"testing"
)

// TestUsersComeFromKafka imports users with their existing passwords, without knowing them. testdata/kafka-users.txt is
// the output of Apache Kafka 4.4's tools for a cluster with alice and bob.
func TestUsersComeFromKafka(t *testing.T) {
	text, err := os.ReadFile("testdata/kafka-users.txt")
	if err != nil {
		t.Fatal(err)
	}
	dump := string(text)
	i := strings.Index(dump, "| offset: 7 ")
	alice, _, _ := strings.Cut(dump[i:], "\n")
	dump += strings.Replace(alice, `"alice"`, `"carol"`, 1) + "\n" + strings.Replace(alice, `"alice"`, `"acme/dave"`, 1) + "\n" +
		`| offset: 12 payload: {"type":"REMOVE_USER_SCRAM_CREDENTIAL_RECORD","version":0,"data":{"name":"carol","mechanism":1}}` + "\n"
	_, flags := node(t)
	r := command(t, dump, append([]string{"user", "import", "-"}, flags...)...)
	if r.code != 1 || !strings.Contains(r.stdout, "Imported 2 users") || !strings.Contains(r.stderr, "acme/dave") {
		t.Errorf("%d, %q, %q", r.code, r.stdout, r.stderr)
	}
	if got := ok(t, "", append([]string{"user", "list"}, flags...)...); !strings.Contains(got, "alice") || strings.Contains(got, "carol") {
		t.Errorf("users: %q", got)
	}
	for _, name := range []string{"alice", "bob"} {
		t.Setenv("CHRONIK_PASSWORD", name+"-secret")
		ok(t, "", append([]string{"topic", "list", "--user", name}, flags...)...)
	}
	if r := command(t, "nothing\n", append([]string{"user", "import", "-"}, flags...)...); r.code != 1 || !strings.Contains(r.stderr, "--cluster-metadata-decoder") {
		t.Errorf("no dump: %d, %q", r.code, r.stderr)
	}
}
