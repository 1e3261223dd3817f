package shippers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// A shipperUnderTest starts a tool, configured as in docs/search/logs.md, that ships to a topic named after the tool. The
// returned function passes one numbered line to the tool.
type shipperUnderTest func(r rig) (log func(n int))

// logFile returns the path of a file, and a function that appends a line.
func (r rig) logFile(name string) (string, func(int)) {
	path := r.write(name, "")
	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { _ = file.Close() })
	return path, func(n int) { fmt.Fprintf(file, "line%dend\n", n) }
}

func rsyslog(r rig) func(int) {
	path, log := r.logFile("rsyslog.log")
	host, port, _ := strings.Cut(r.node.HTTP, ":")
	r.launch("/usr/sbin/rsyslogd", "-n", "-i", "NONE", "-f", r.write("rsyslog.conf", fmt.Sprintf(`global(workDirectory=%q)
module(load="imfile")
module(load="omelasticsearch")
input(type="imfile" file=%q tag="app")
action(type="omelasticsearch" server=%q serverport=%q searchIndex="rsyslog" bulkmode="on" action.resumeRetryCount="-1"
  action.resumeInterval="1")
`, r.dir, path, host, port)))
	return log
}

func syslogNG(r rig) func(int) {
	path, log := r.logFile("syslog-ng.log")
	root, _ := filepath.Abs(installed("syslog-ng"))
	libraries, _ := filepath.Glob(root + "/usr/lib/*-linux-gnu")
	older, _ := filepath.Glob(root + "/lib/*-linux-gnu")
	libraries = append(libraries, older...)
	modules, _ := filepath.Glob(root + "/usr/lib/syslog-ng/3.*")
	config := fmt.Sprintf(`@version: 3.38
@include "%s/usr/share/syslog-ng/include/scl/elasticsearch/elastic-http.conf"
log {
  source { file(%q flags(no-parse)); };
  destination { elasticsearch-http(url("%s/_bulk") index("syslog-ng") type("") time-reopen(1)); };
  flags(flow-control);
};
`, root, path, r.url)
	r.launch("env", "LD_LIBRARY_PATH="+strings.Join(append(libraries, root+"/usr/lib/syslog-ng"), ":"),
		root+"/usr/sbin/syslog-ng", "--foreground", "--stderr", "--no-caps", "--module-path", strings.Join(modules, ":"),
		"-f", r.write("syslog-ng.conf", config), "-R", r.dir+"/persist", "-p", r.dir+"/pid", "-c", r.dir+"/control")
	return log
}

func collector(r rig) func(int) {
	receiver, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		r.Fatal(err)
	}
	r.launch(installed("collector"), "--config", "file:"+r.write("collector.yaml", fmt.Sprintf(`receivers:
  otlp: {protocols: {http: {endpoint: %q}}}
exporters:
  otlp_http: {endpoint: "%s/collector"}
service:
  telemetry: {metrics: {level: none}}
  pipelines:
    logs: {receivers: [otlp], exporters: [otlp_http]}
`, receiver, r.url)))
	return func(n int) {
		export := fmt.Sprintf(`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"line%dend"}}]}]}]}`, n)
		ctx := within(r.T, time.Minute)
		err := fleet.Eventually(ctx, func() error { // until it listens, and while its queue is full
			return decode(ctx, &fleet.Node{HTTP: receiver}, "POST /v1/logs", export, &struct{}{})
		})
		if err != nil {
			r.Error(err)
		}
	}
}

var numberedLine = regexp.MustCompile(`line(\d+)end`)

// stored returns how many different lines a topic has.
func stored(ctx context.Context, n *fleet.Node, topic string) (int, error) {
	status, text, err := send(ctx, n, "GET /"+topic+"/_search?size=10000&wait=hw&filter_path=hits.hits._source", "")
	if err != nil || status != http.StatusOK {
		return 0, fmt.Errorf("status %d, %v: %.200s", status, err, text)
	}
	found := numberedLine.FindAllString(string(text), -1)
	slices.Sort(found)
	return len(slices.Compact(found)), nil
}

// Each node is restarted gracefully, and then the one that the shippers use is killed.
func TestShippersLoseNoLineThroughRestarts(t *testing.T) {
	needTools(t)
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			f := start(t, nodes, "num.partitions=3")
			node, written := f.Node(1), 0
			shippers := map[string]shipperUnderTest{"rsyslog": rsyslog, "syslog-ng": syslogNG, "collector": collector}
			var logs []func(int)
			for _, launch := range shippers {
				logs = append(logs, launch(rig{t, node, "http://" + node.HTTP, t.TempDir()}))
			}
			// during writes lines until change has ended, and then waits until all are stored.
			during := func(change func() error) {
				done := make(chan error, 1)
				go func() { done <- change() }()
				for after := 0; after < 50; written++ {
					for _, log := range logs {
						log(written)
					}
					time.Sleep(20 * time.Millisecond)
					after += len(done)
				}
				if err := <-done; err != nil {
					t.Fatal(err)
				}
				for topic := range shippers {
					ctx := within(t, 90*time.Second)
					err := fleet.Eventually(ctx, func() error {
						n, err := stored(ctx, node, topic)
						if err == nil && n != written {
							err = fmt.Errorf("%d of %d lines are stored", n, written)
						}
						return err
					})
					if err != nil {
						t.Fatalf("%s: %v", topic, err)
					}
				}
			}
			during(func() error { return nil })
			for i := range 3 {
				n, ctx := f.Nodes()[i%nodes], within(t, 3*time.Minute)
				during(func() error { return errors.Join(n.Stop(ctx), n.Start(ctx)) })
			}
			during(func() error { return errors.Join(node.Kill(), node.Start(within(t, time.Minute))) })
			t.Logf("each shipper has stored all %d lines", written)
		})
	}
}
