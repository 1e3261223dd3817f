package shippers

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// lines is how many lines each tool ships. It exceeds the request or page size of every tool.
const lines = 2500

// rig is a node, and the real tools.
type rig struct {
	*testing.T
	node *fleet.Node
	url  string
	dir  string // for the files of a test
}

func needTools(t *testing.T) {
	testutil.SkipUnlessFull(t, "shippers")
}

func newRig(t *testing.T) rig {
	needTools(t)
	node := start(t, 1).Node(1)
	return rig{t, node, "http://" + node.HTTP, t.TempDir()}
}

// installed returns a path in the directory that setup.sh fills.
func installed(path string) string { return filepath.Join("..", "..", ".cache", "shippers", path) }

func nodeTool(name string) string { return installed("node/node_modules/.bin/" + name) }

func (r rig) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(within(r.T, 10*time.Minute), args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "ELASTIC_APM_ACTIVE=false", "DO_NOT_TRACK=1", "MPLCONFIGDIR="+r.dir)
	return cmd
}

// run runs a tool to its end, and returns its output.
func (r rig) run(args ...string) string {
	r.Helper()
	out, err := r.command(args...).CombinedOutput()
	if err != nil {
		r.Fatalf("%s: %v\n%s", args, err, out)
	}
	return string(out)
}

// launch runs a tool until the test ends.
func (r rig) launch(args ...string) *fleet.Process {
	r.Helper()
	p, err := fleet.Launch(r.command(args...), filepath.Join(r.dir, "tool.log"))
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() {
		_ = p.Kill()
		if r.Failed() { // it may have ended
			r.Logf("%s:\n%s", args[0], p.LogTail(30))
		}
	})
	return p
}

func (r rig) write(name, content string) string {
	r.Helper()
	path := filepath.Join(r.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		r.Fatal(err)
	}
	return path
}

func (r rig) python(tool string) {
	r.Helper()
	r.run(installed("python/bin/python"), "tools/clients.py", tool, r.url, strconv.Itoa(lines))
}

func TestRsyslog(t *testing.T) {
	for mode, n := range map[string]int{"on": lines, "off": 50} {
		t.Run("bulkmode="+mode, func(t *testing.T) {
			r := newRig(t)
			host, port, _ := strings.Cut(r.node.HTTP, ":")
			config := fmt.Sprintf(`global(workDirectory=%q)
module(load="imfile")
module(load="omelasticsearch")
input(type="imfile" file=%q tag="app")
action(type="omelasticsearch" server=%q serverport=%q bulkmode=%q)
`, r.dir, r.write("app.log", strings.Repeat("shipped by \"rsyslog\"\n", n)), host, port, mode)
			r.launch("/usr/sbin/rsyslogd", "-n", "-i", "NONE", "-f", r.write("rsyslog.conf", config))
			finds(t, r.node, "system", "message:rsyslog AND priority:notice", n)
		})
	}
}

func TestPino(t *testing.T) {
	r := newRig(t)
	const pipeline = `node "$0" "$1" | "$2" --node "$3"`
	if out := r.run("sh", "-c", pipeline, installed("node/pino.js"), strconv.Itoa(lines),
		nodeTool("pino-elasticsearch"), r.url); out != "" {
		t.Errorf("pino-elasticsearch reports: %s", out)
	}
	finds(t, r.node, "pino", "msg:shipped", lines)
}

func TestWinston(t *testing.T) {
	r := newRig(t)
	p := r.launch("node", installed("node/winston.js"), r.url, strconv.Itoa(lines))
	finds(t, r.node, "logs-*", "message:shipped AND severity:info", lines)
	if out := p.LogTail(30); strings.Contains(out, "error") {
		t.Errorf("winston-elasticsearch reports: %s", out)
	}
}

func TestOpenSearchLogger(t *testing.T) {
	r := newRig(t)
	r.python("opensearch-logger")
	finds(t, r.node, "python-logs-*", "message:shipped AND log.level:WARNING", lines)
}

func TestElasticsearchPy(t *testing.T) { newRig(t).python("elasticsearch-py") }

func TestEland(t *testing.T) { newRig(t).python("eland") }

func TestElasticdump(t *testing.T) {
	r := newRig(t)
	var body strings.Builder
	for n := range lines {
		body.WriteString(ndjson(`{"index":{}}`, fmt.Sprintf(`{"n":%d}`, n)))
	}
	if err := decode(t.Context(), r.node, "POST /source/_bulk?refresh", body.String(), &struct{}{}); err != nil {
		t.Fatal(err)
	}
	// By default it reads 100 records at a time, and pauses for seconds after five requests.
	dump := func(input, output string, flags ...string) {

		r.run(append([]string{nodeTool("elasticdump"), "--input", input, "--output", output, "--limit=900"}, flags...)...)
	}
	for name, flags := range map[string][]string{"scroll": nil, "pit": {"--searchAfter", "--pit"}} {
		file := filepath.Join(r.dir, name+".json")
		dump(r.url+"/source", file, flags...)
		dump(file, r.url+"/"+name)
		dump(file, r.url+"/"+name) // its documents have ids
		if err := decode(t.Context(), r.node, "POST /"+name+"/_refresh", "", &struct{}{}); err != nil {
			t.Fatal(err)
		}
		finds(t, r.node, name, "*", lines)
		finds(t, r.node, name, fmt.Sprintf("n:(0 OR 900 OR %d)", lines-1), 3)
	}
	for _, kind := range []string{"mapping", "settings", "alias"} {
		dump(r.url+"/source", filepath.Join(r.dir, kind+".json"), "--type="+kind)
	}
}

func TestCollector(t *testing.T) {
	r := newRig(t)
	receiver, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf(`receivers:
  otlp: {protocols: {http: {endpoint: %q}}}
exporters:
  elasticsearch: {endpoint: %[2]q}
  otlp_http: {endpoint: %[2]q}
  otlp_http/json: {endpoint: "%[2]s/as-json", encoding: json}
service:
  telemetry: {metrics: {level: none}}
  pipelines:
    logs: {receivers: [otlp], exporters: [elasticsearch, otlp_http, otlp_http/json]}
`, receiver, r.url)
	r.launch(installed("collector"), "--config", "file:"+r.write("collector.yaml", config))
	records := make([]string, lines)
	for n := range records {
		records[n] = fmt.Sprintf(`{"timeUnixNano":"1768478400123456789","severityText":"WARN","traceId":"%032x",`+
			`"body":{"stringValue":"shipped by the collector"},"attributes":[{"key":"n","value":{"intValue":"%d"}}]}`, n+1, n)
	}
	export := `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},` +
		`"scopeLogs":[{"logRecords":[` + strings.Join(records, ",") + `]}]}]}`
	ctx := within(t, 20*time.Second)
	err = fleet.Eventually(ctx, func() error { // until it listens
		status, text, err := send(ctx, &fleet.Node{HTTP: receiver}, "POST /v1/logs", export)
		if err == nil && status != http.StatusOK {
			t.Fatalf("the Collector: status %d: %s", status, text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"otel-logs", "as-json"} {
		finds(t, r.node, topic, "body:shipped AND service.name:shop AND severity_text:WARN AND @timestamp:2026-01-15", lines)
		finds(t, r.node, topic, fmt.Sprintf("n:41 AND trace_id:%032x", 42), 1)
	}
	finds(t, r.node, "logs-generic.otel-default", "body.text:shipped AND resource.attributes.service.name:shop", lines)
}
