package broker

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/internal/testkit/webhook"
	"github.com/chronik-stream/chronik/raftmeta"
)

const targetSecret = "s3cr3t"

// startNotifying runs a node that has a target for each name, with more lines for its file. Their URLs and headers have targetSecret.
func startNotifying(t *testing.T, targets map[string]string) (*testNode, *webhook.Receiver, *lockedText) {
	receiver, dir, log := new(webhook.Receiver), t.TempDir(), new(lockedText)
	server := httptest.NewServer(receiver)
	t.Cleanup(server.Close)
	for name, more := range targets {
		text := fmt.Sprintf("url: %s/%s/%s\nheaders: {Authorization: Bearer %[3]s}\n%s", server.URL, name, targetSecret, more)
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o600))
	}
	n := &testNode{t: t, dir: t.TempDir(), logTo: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})), options: Options{
		NotifyTargets: dir, AuditLog: filepath.Join(dir, "audit.log"), Config: map[string]string{"super.users": "User:boss"},
	}}
	n.start()
	n.addUser("boss", "right")
	return n, receiver, log
}

func (n *testNode) awaitShown(login, path, part string) {
	n.t.Helper()
	until(n.t, path+" does not show "+part, func() bool { return strings.Contains(n.askAs(http.MethodGet, path, login, "").Body.String(), part) })
}

func TestTenantUsesOnlyItsOwnTargets(t *testing.T) {
	t.Parallel()
	n, receiver, _ := startNotifying(t, map[string]string{"ops": "", "acme": "tenants: [acme]", "globex": "tenants: [globex]"})
	n.addTenant("acme", nil)
	acme, boss := basic("acme/root"), basic("boss")
	n.expectWeb(acme, "POST /logs/_doc", `{"message":"of acme"}`, http.StatusCreated, "")
	n.expectWeb(boss, "POST /logs/_doc", `{"message":"of the operator"}`, http.StatusCreated, "")
	alert := func(target string) string { return `{"topics":["logs"],"notify":"` + target + `"}` }
	for _, target := range []string{"ops", "globex", "missing"} {
		rejection := `no target \"` + target + `\" for this tenant`
		n.expectWeb(acme, "PUT /v1/searches/all", alert(target), http.StatusBadRequest, rejection)
		n.expectWeb(acme, "POST /v1/alerts/targets/"+target+"/test", "", http.StatusNotFound, rejection)
	}
	n.expectWeb(boss, "PUT /v1/searches/all", alert("acme"), http.StatusBadRequest, "for other tenants")
	n.expectWeb(acme, "GET /v1/alerts/targets", "", http.StatusOK, `{"targets":["acme"]}`)

	n.expectWeb(acme, "PUT /v1/searches/all", alert("acme"), http.StatusOK, "")
	until(t, "no message arrives", func() bool { return receiver.Statuses("acme", "tenant", "acme") == "firing" })
	if lines := receiver.Accepted("acme")[0].Annotation("lines"); lines != "of acme" {
		t.Errorf("the lines are %q", lines)
	}

	// The operator gives the target to another tenant, and a message of the first is then held back.
	file := filepath.Join(n.options.NotifyTargets, "acme.yaml")
	text, err := os.ReadFile(file)
	testutil.Must(t, err)
	receiver.Fail("acme", http.StatusServiceUnavailable)
	n.expectWeb(acme, "PUT /v1/searches/all", `{"topics":["logs"],"above":5,"notify":"acme"}`, http.StatusOK, "")
	testutil.Must(t, os.WriteFile(file, bytes.Replace(text, []byte("[acme]"), []byte("[globex]"), 1), 0o600))
	n.expectWeb(acme, "GET /v1/alerts/targets", "", http.StatusOK, `{"targets":[]}`)
	receiver.Fail("acme", 0)
	n.awaitShown(acme, "/v1/searches/all", `"queued":1,"error":"node 1 has no target`)

	n.expectWeb(boss, "DELETE /v1/tenants/acme", "", http.StatusAccepted, "")
	until(t, "the tenant's alerts stay", func() bool {
		return len(n.b.meta.Image().ConfigNames("acme", raftmeta.SearchResource)) == 0 && n.metric("chronik_notify_queued_messages") == 0
	})
	if len(receiver.Accepted("acme"))+len(receiver.Accepted("ops"))+len(receiver.Accepted("globex")) != 1 {
		t.Error("a target has got a message of a tenant that may not use it")
	}
}

func TestMessageHasOnlyLinesThatItsOwnerMayRead(t *testing.T) {
	t.Parallel()
	n, receiver, _ := startNotifying(t, map[string]string{"oncall": ""})
	for _, user := range []string{"alice", "bob", "admin"} {
		n.addUser(user, "right")
	}
	n.expectWeb("", "POST /logs-web/_doc", `{"service":"shop","message":"public"}`, http.StatusCreated, "")
	n.expectWeb("", "POST /logs-pay/_doc", `{"service":"cards","message":"private"}`, http.StatusCreated, "")
	reads := raftmeta.ACL{
		Principal: "User:alice", Host: "*", Resource: byte(kmsg.ACLResourceTypeTopic), Name: "logs-web",
		Pattern: byte(kmsg.ACLResourcePatternTypeLiteral), Operation: byte(kmsg.ACLOperationRead), Permission: byte(kmsg.ACLPermissionTypeAllow),
	}
	alters := reads
	alters.Principal = "User:admin"
	alters.Resource = byte(kmsg.ACLResourceTypeCluster)
	alters.Name = "kafka-cluster"
	alters.Operation = byte(kmsg.ACLOperationAlter)
	n.propose(&raftmeta.AlterACLs{Add: []raftmeta.ACL{reads, alters}})
	n.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{
		Ops: []raftmeta.ConfigOp{{Key: "chronik.security", Value: "enforcing"}},
	}})
	n.b.host.CatchUp()
	alice, bob := basic("alice"), basic("bob")
	const private = `{"topics":["logs-pay"],"notify":"oncall"}`
	n.expectWeb(alice, "PUT /v1/searches/all", private, http.StatusForbidden, "may not read")
	n.expectWeb(alice, "POST /v1/alerts/preview", private, http.StatusForbidden, "may not read")
	n.expectWeb(bob, "POST /v1/alerts/targets/oncall/test", "", http.StatusForbidden, "READ permission")
	n.expectWeb(bob, "GET /v1/alerts/targets", "", http.StatusOK, `{"targets":[]}`)

	n.expectWeb(alice, "PUT /v1/searches/all", `{"topics":["logs-*"],"by":"service","notify":"oncall"}`, http.StatusOK, "")
	n.awaitShown(alice, "/v1/searches/all", `"value":"shop"`)
	n.expectWeb(basic("admin"), "GET /v1/searches/all", "", http.StatusOK, `"alerts":[{"count":1,`)
	n.expectWeb(bob, "PUT /v1/alerts/silences/all", `{"for":"1h"}`, http.StatusForbidden, "another user")
	until(t, "no message arrives", func() bool { return receiver.Statuses("oncall") == "firing" })
	if m := receiver.Accepted("oncall")[0]; m.Annotation("lines") != "public" || m.Label("service") != "shop" {
		t.Errorf("the message is %s", m.Body)
	}

	// A message that was queued before its owner lost the permission has no lines.
	receiver.Fail("oncall", http.StatusServiceUnavailable)
	n.expectWeb(alice, "PUT /v1/searches/late", `{"topics":["logs-web"],"notify":"oncall"}`, http.StatusOK, "")
	n.awaitShown(alice, "/v1/searches/late", "status 503")
	n.propose(&raftmeta.AlterACLs{Remove: []raftmeta.ACL{reads}})
	receiver.Fail("oncall", 0)
	until(t, "no message arrives", func() bool { return receiver.Statuses("oncall", "search", "late") == "firing" })
	if m := receiver.Accepted("oncall", "search", "late")[0]; strings.Contains(m.Body, "public") || !strings.Contains(m.Text, "could not be read") {
		t.Errorf("the message is %s", m.Body)
	}
	if stored := fmt.Sprint(n.b.meta.Image().Config(raftmeta.SearchResource, "alerts/search/all")); !strings.Contains(stored, "shop") || strings.Contains(stored, "public") {
		t.Errorf("the metadata must have the value and no line: %s", stored)
	}
	n.stop()
	audit, err := os.ReadFile(n.options.AuditLog)
	testutil.Must(t, err)
	hasParts(t, string(audit), "TestTarget", "SilenceAlert", "1 lines of search/all")
}

func TestAddressOfATargetIsSecret(t *testing.T) {
	t.Parallel()
	n, receiver, log := startNotifying(t, map[string]string{"moved": "", "sound": "", "typo": targetSecret + ": 1"})
	receiver.Fail("moved", http.StatusTemporaryRedirect)
	boss := basic("boss")
	n.expectWeb(boss, "POST /logs/_doc", `{}`, http.StatusCreated, "")
	n.expectWeb(boss, "PUT /v1/searches/all", `{"topics":["logs"],"notify":"moved"}`, http.StatusOK, "")
	n.awaitShown(boss, "/v1/searches/all", "redirects are not followed")
	var shown strings.Builder
	for request, status := range map[string]int{
		"POST /v1/alerts/targets/moved/test": 502, "POST /v1/alerts/targets/typo/test": 404, "POST /v1/alerts/targets/sound/test": 200,
		"GET /v1/alerts/targets": 200, "GET /v1/searches": 200, "GET /v1/cluster": 200, "GET /metrics": 200,
	} {
		method, path, _ := strings.Cut(request, " ")
		w := n.askAs(method, path, boss, "")
		if w.Code != status {
			t.Errorf("%s: status %d: %.200s", request, w.Code, w.Body)
		}
		shown.WriteString(w.Body.String())
	}
	bundle := n.askAs(http.MethodGet, "/v1/debug/bundle", boss, "").Body.Bytes()
	files, err := zip.NewReader(bytes.NewReader(bundle), int64(len(bundle)))
	testutil.Must(t, err)
	for _, file := range files.File {
		r, err := file.Open()
		testutil.Must(t, err)
		_, err = io.Copy(&shown, r)
		testutil.Must(t, err)
	}
	n.stop()
	audit, err := os.ReadFile(n.options.AuditLog)
	testutil.Must(t, err)
	all := shown.String() + log.String() + string(audit)
	hasParts(t, all, "typo.yaml: line 3: invalid YAML", "failed to send a notification")
	if at := strings.Index(all, targetSecret); at >= 0 {
		t.Errorf("the secret is shown: %s", all[max(at-200, 0):at+len(targetSecret)])
	}
	if sent := receiver.Accepted("sound"); len(sent) != 1 || sent[0].Header.Get("Authorization") != "Bearer "+targetSecret || len(receiver.Accepted("redirected")) > 0 {
		t.Errorf("the test message is %+v, or a redirect was followed", sent)
	}
}

// The lines of a message are those that its value has counted, whatever the type of that is.
func TestAlertForEachKindOfValue(t *testing.T) {
	t.Parallel()
	n, receiver, _ := startNotifying(t, map[string]string{"oncall": ""})
	values := map[string]string{
		`"api"`: "api", `"API gateway"`: "API gateway", `500`: "500", `1.5`: "1.5", `true`: "true", `""`: `""`, `"(none)"`: `"(none)"`, `null`: "(none)",
		`"2026-01-01T00:00:00Z"`: "2026-01-01T00:00:00.000Z", `"10.0.0.1"`: "10.0.0.1",
	}
	for value := range values {
		n.expectWeb("", "POST /logs/_doc", fmt.Sprintf(`{"k8s":{"app":%s},"message":%[1]q}`, value), http.StatusCreated, "")
	}
	n.expectWeb("", "PUT /v1/searches/all", `{"topics":["logs"],"by":"k8s.app","notify":"oncall"}`, http.StatusOK, "")
	until(t, "messages are missing", func() bool { return len(receiver.Accepted("oncall")) == len(values) })
	for value, label := range values {
		if got := receiver.Accepted("oncall", "k8s_app", label); len(got) != 1 || got[0].Annotation("lines") != value {
			t.Errorf("for %s: %+v", value, got)
		}
	}
}
