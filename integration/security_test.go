package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var securityPages = []string{
	"secure/security.md", "operate/listeners.md", "secure/authentication.md", "secure/authorization.md", "secure/quotas.md",
	"secure/tenants.md",
}

// TestSecurityPage runs the commands of the security pages in order: a node of `make run` gets users, then restarts with
// certificates and requires authentication. Like TestREADME it has its own network.
func TestSecurityPage(t *testing.T) {
	if isReference() {
		t.Skip("the page is about chronik")
	}
	var text []byte
	for _, page := range securityPages {
		more, err := os.ReadFile(filepath.Join(repoRoot, "docs", page))
		must(t, err)
		text = append(text, more...)
	}
	home := unpacked(t)
	home.tool(t, "configs", kafkaConfigs)
	home.tool(t, "acls", kafkaACLs)
	home.tool(t, "delegation-tokens", "org.apache.kafka.tools.DelegationTokenCommand")
	ownNetwork(t)
	prints := map[string]string{ // by a word of the block
		"user create alice": "SCRAM-SHA-512", "openssl": "", "chronik consume": "an order", "kcat": "an order", "curl": "ok", "kafka-topics": "orders", "kafka-delegation-tokens": "orders", "kafka-configs": "Completed updating config for user bob",
		"acl list": "topic orders*", "kafka-acls": "User:bob", "security enforce": "The cluster is enforcing.", "key create": "grafana",
		"quota list":    "producer_byte_rate",
		"tenant create": "Created tenant acme.", "order of acme": "an order of acme", "tenant delete": "Deleting tenant acme.",
	}
	var node *firstTerminal
	secured := ""
	for _, found := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		b := block{language: "sh", text: found[1]}
		if command, _, own := strings.Cut(b.text, " # in a terminal of its own"); own {
			if node != nil {
				node.interrupt(t)
			}
			node = home.start(t, strings.Replace(command, "make run", "make -o build run", 1), "chronik ready")
			continue
		}
		if exported := regexp.MustCompile(`(?m)^export .*$`).FindString(b.text); exported != "" {
			secured = exported + "\n"
		}
		for word, want := range prints {
			if strings.Contains(b.text, word) {
				b.prints = want
				delete(prints, word)
			}
		}
		b.text = secured + b.text
		home.enter(t, b)
	}
	if len(prints) > 0 || node == nil {
		t.Fatalf("no block of the page has %v", prints)
	}
	home.enter(t, block{"sh", secured + "bin/chronik user list", "bob"})
	home.enter(t, block{"sh", "! bin/chronik topic list 2>&1", "--tls-ca"})
	home.enter(t, block{"sh", `curl -so /dev/null -w '%{http_code}' -u "root:$(cat root.password)" http://127.0.0.1:6092/v1/topics`, "403"})
	home.enter(t, block{"sh", secured + "! bin/chronik topic create other --user alice --password-file alice.password 2>&1", "not authorized"})
	node.interrupt(t)
}

// tool adds one of Kafka's scripts.
func (c checkout) tool(t *testing.T, name, class string) {
	t.Helper()
	cp, err := classpath()
	if err != nil {
		t.Fatal(err)
	}
	script := fmt.Sprintf("#!/bin/sh\nexec java %s %s \"$@\"\n", strings.Join(javaFlags(cp), " "), class)
	if err := os.WriteFile(filepath.Join(string(c), "bin", "kafka-"+name+".sh"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
}
