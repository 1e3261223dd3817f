package shippers

import (
	"encoding/base64"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

func replay(t *testing.T, n *fleet.Node, steps ...step) {
	t.Helper()
	for _, s := range steps {
		status, text, err := send(within(t, time.Minute), n, s.request, s.body, s.headers...)
		if err != nil || status != s.status || !strings.Contains(string(text), s.contains) {
			t.Fatalf("%s: status %d, %v: %.1000s\nwant %d with %s", s.request, status, err, text, s.status, s.contains)
		}
	}
}

func cli(t *testing.T, n *fleet.Node, input string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(within(t, time.Minute), binary, append(args, "-b", n.Kafka)...)
	cmd.Stdin, cmd.Env = strings.NewReader(input), []string{"HOME=" + t.TempDir()}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

// Each reason for a count that is too small must reach the user of each kind of client.
func TestZeroMeansNone(t *testing.T) {
	t.Parallel()
	f := start(t, 1)
	n := f.Node(1)
	cli(t, n, "", "topic", "create", "logs-billing")
	grafana := func(index, search, contains string) step {
		body := ndjson(`{"index":"logs-web"}`, `{"size":0}`, `{"index":"`+index+`"}`, search)
		return step{"POST /_msearch", body, []string{"User-Agent", "Grafana/12.3.0"}, 200, contains}
	}
	query := func(text string) string { return `{"query":{"query_string":{"query":"` + text + `"}}}` }
	lines := ndjson(`{"create":{}}`, `{"level":"error","time":"2026-01-02T00:00:00Z"}`, `{"create":{}}`, `{"level":"info","time":"2026-01-01T00:00:00Z"}`,
		`{"create":{}}`, `{"padding":"`+strings.Repeat(`\u0000`, 1_000_000)+`"}`)
	replay(t, n,
		step{"POST /logs-web/_bulk?refresh", lines, nil, 200, `"errors":false`},
		step{"GET /logs-*/_count", "", nil, 200, "not searchable: logs-billing"},
		grafana("logs-*", query("level:fatal"), "the counts may be too small"),
		step{"POST /_msearch", ndjson(`{"index":"logs-billing","ignore_unavailable":true,"search_type":"query_then_fetch"}`, `{}`),
			[]string{"User-Agent", "Go-http-client/1.1"}, 200, "the counts may be too small"},
		grafana("logs-*", `{"size":0,"aggs":{"a":{"filter":{"term":{"level":"fatal"}}}}}`, "the counts may be too small"),
		grafana("logs-*", query("level:error"), `"_source":{"level":"error"`),
		grafana("logs-*,-logs-billing", query("level:fatal"), `"status":200}]}`),
		grafana("logs-web", query("level:(error"), `"status":200},{"error":`),
		grafana("logs-web", `{"size":1,"sort":{"_doc":{"order":"desc"},"time":{"order":"desc"}}}`, `"_source":{"level":"error"`),
	)
	cli(t, n, "", "topic", "create", "narrow", "-c", "search.enable=true", "-c", "search.fields=level:keyword")
	cli(t, n, "", "topic", "create", "wide", "-c", "search.enable=true", "-c", "search.max.fields=1")
	replay(t, n,
		step{"POST /narrow/_doc?refresh", `{"level":"error","message":"timeout"}`, nil, 201, ""},
		step{"POST /wide/_doc?refresh", `{"level":"error","err":{"type":"timeout"}}`, nil, 201, ""},
		grafana("narrow", query("timeout"), "searches only the fields in search.fields"),
		grafana("narrow", query("message:timeout"), `"message":"timeout"`),
		grafana("narrow", query(`err.\\*:timeout`), "matches no indexed field"),
		grafana("wide", query(`err.\\*:timeout`), "cannot be expanded"),
		step{"GET /_count?q=level:fatal", "", nil, 200, "were left out: logs-billing"},
		grafana("*", query("level:fatal"), `"status":200}]}`),
	)
	replay(t, n,
		step{"PUT /times", `{"mappings":{"properties":{"word":{"type":"keyword"},"unused":{"type":"date"}}}}`, nil, 200, ""},
		step{"POST /times/_bulk?refresh", ndjson(`{"create":{}}`, fmt.Sprintf(`{"word":%q,"all":%[1]q,"some":%[1]q}`,
			time.Now().Format(time.RFC3339)), `{"create":{}}`, fmt.Sprintf(`{"all":%d}`, time.Now().UnixMilli())), nil, 200, ""},
	)
	const undated = `"count":null,"error":"2 new matches are not counted`
	saved := map[string][4]string{
		"keyword":  {"times", "", undated, "word"},
		"unused":   {"times", "", undated, "unused"},
		"some":     {"times", "", `"count":1,"warning":"1 new matches are not counted`, "some"},
		"all":      {"times", "", `"count":2}`, "all"},
		"fields":   {"logs-web", `log.\*:error`, `"count":0,"warning":"no record has the field [log.*]`},
		"right":    {"logs-web", "level:error OR level:info", `"count":2}`},
		"field":    {"logs-web", "log.level:error", `"count":0,"warning":"no record has the field [log.level]`},
		"operator": {"logs-web", "level:error or level:info", "For the operator, write OR"},
		"pattern":  {"logs-*", "level:error", `"count":null,"error":"the search leaves out topics`},
	}
	for name, s := range saved {
		body := fmt.Sprintf(`{"topics":[%q],"query":%q,"window":"1h","time_field":%q}`, s[0], s[1], s[3])
		if status, text, err := send(t.Context(), n, "PUT /v1/searches/"+name, body); err != nil || status >= 300 {
			t.Fatalf("saving %s: %d %s, %v", name, status, text, err)
		}
	}
	for name, s := range saved {
		ctx := within(t, time.Minute)
		if err := fleet.Eventually(ctx, func() error {
			if _, text, err := send(ctx, n, "GET /v1/searches/"+name, ""); !strings.Contains(string(text), s[2]) {
				return fmt.Errorf("want %s in %s, %v", s[2], text, err)
			}
			return nil
		}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestIsolatedNodeDoesNotCountZero(t *testing.T) {
	t.Parallel()
	f := start(t, 3)
	n, ctx := f.Node(1), within(t, time.Minute)
	replay(t, n, step{"POST /logs/_doc?refresh", `{}`, nil, 201, ""})
	for _, other := range f.Others(n.ID) {
		if err := other.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	if err := fleet.Eventually(ctx, func() error {
		if _, text, err := send(ctx, n, "GET /logs/_count", ""); !strings.Contains(string(text), "no contact with the cluster") {
			return fmt.Errorf("no warning in %s, %v", text, err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	replay(t, n, step{"POST /_msearch", ndjson(`{"index":"logs"}`, `{"size":0}`), []string{"User-Agent", "Grafana/12.3.0"}, 200, `"error":`})
}

func TestShipperSetsUpWithoutReadPermission(t *testing.T) {
	t.Parallel()
	n := start(t, 1).Node(1)
	const password = "a-password-of-a-test"
	cli(t, n, "", "user", "create", "root", "--super")
	cli(t, n, password, "user", "create", "shipper", "--new-password-file", "-")
	cli(t, n, "", "acl", "create", "shipper", "write", "create", "--topic", "app*")
	replay(t, n, step{"PUT /secret-1", `{"aliases":{"secret":{"is_write_index":true}}}`, nil, 200, ""})
	cli(t, n, "", "security", "enforce")
	login := []string{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("shipper:"+password))}
	replay(t, n,
		step{"HEAD /app", "", login, 404, ""},
		step{"GET /_alias/app", "", login, 404, ""},
		step{"PUT /app-000001", `{"aliases":{"app":{"is_write_index":true}}}`, login, 200, ""},
		step{"HEAD /app", "", login, 200, ""},
		step{"HEAD /app-000001", "", login, 200, ""},
		step{"GET /_alias/app", "", login, 200, "is_write_index"},
		step{"GET /app-000001/_search", "", login, 403, ""},
		step{"HEAD /secret", "", login, 403, ""},
		step{"GET /_alias/secret", "", login, 404, ""},
	)
}
