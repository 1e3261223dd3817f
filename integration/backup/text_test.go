package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const nginxConfig = `daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log access.log;
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
	server {
		listen 127.0.0.1:%d;
		location / { if ($arg_fail) { return 503; } return 200; }
		location /upstream { proxy_pass http://unix:missing.sock; }
	}
}`

// rsyslogConfig writes each message in three formats.
const rsyslogConfig = `module(load="imtcp") input(type="imtcp" address="127.0.0.1" port="%d")
action(type="omfile" file="%[2]s/auth.log" template="RSYSLOG_FileFormat")
action(type="omfile" file="%[2]s/auth.log" template="RSYSLOG_TraditionalFileFormat")
action(type="omfile" file="%[2]s/auth.log" template="RSYSLOG_SyslogProtocol23Format")`

// writeLogs has real servers write access.log, auth.log and postgresql.log into dir.
func writeLogs(s *site, dir string) {
	t, chance := s.t, rand.New(rand.NewPCG(testutil.Seed(s.t), 0))
	port, err := fleet.FreePorts("127.0.0.1", 3)
	testutil.Must(t, err)
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, port), 0o600))
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "rsyslog.conf"), fmt.Appendf(nil, rsyslogConfig, port+1, dir), 0o600))
	servers := startPostgres(s, port+2, "-c log_timezone=UTC -c log_min_duration_statement=0 2>"+filepath.Join(dir, "postgresql.log"))
	nginx, err := filepath.Abs(filepath.Join(root, ".cache/integration/nginx/usr/sbin/nginx"))
	testutil.Must(t, err)
	servers.launch(dir, syscall.SIGTERM, nginx+" -p . -e stderr -c nginx.conf")
	servers.launch(dir, syscall.SIGTERM, "/usr/sbin/rsyslogd -n -i NONE -f rsyslog.conf")

	var web, syslog net.Conn
	for i, conn := range []*net.Conn{&web, &syslog} {
		s.eventually(func() (err error) {
			*conn, err = net.Dial("tcp", fmt.Sprint("127.0.0.1:", port+i))
			return err
		})
		defer (*conn).Close()
	}
	fmt.Fprint(web, "\x16\x03\x01 not HTTP\r\n\r\n")
	const requests = 3000
	var statements strings.Builder
	for i := range requests {
		path := []string{"/", "/cart", "/pay?fail=1", "/caf%C3%A9?a=\"b\"&fail=1", "/upstream/7", "/Pay?fail=1"}[chance.IntN(1+chance.IntN(6))]
		r, err := http.NewRequestWithContext(s.bounded(), http.MethodGet, fmt.Sprint("http://127.0.0.1:", port, path), nil)
		testutil.Must(t, err)
		r.Header.Set("User-Agent", fmt.Sprintf(`größe "%x" 500`, chance.Uint64()))
		resp, err := http.DefaultClient.Do(r)
		testutil.Must(t, err)
		testutil.Must(t, resp.Body.Close())
		outcome := []string{"Accepted password for", "Failed password for", "Failed password for invalid user"}[chance.IntN(3)]
		fmt.Fprintf(syslog, "<38>Jan  5 12:00:00 web-1 sshd[%d]: %s u%d from 10.0.0.%d port %d ssh2\n", i, outcome, i, chance.IntN(1+chance.IntN(40)), i)
		fmt.Fprintf(&statements, "SELECT count(*),\n%d FROM generate_series(1, %d);\n", i, chance.IntN(2000))
	}
	_, err = servers.sql(statements.String())
	testutil.Must(t, err)
	s.eventually(func() error {
		_, err := s.try(fmt.Sprintf("cd %s && test $(wc -l <auth.log) = %d -a $(wc -l <access.log) = %d", dir, 3*requests, requests+1))
		return err
	})
}

// The questions of a team get the answers of a script, also for lines that were in tiered storage before the rule was set.
func TestTextLogsAgreeWithAScript(t *testing.T) {
	t.Parallel()
	store, dir := t.TempDir(), t.TempDir()
	s := newSite(t, store, 3, quickly(store)...)
	s.run("chronik serve ")
	writeLogs(s, dir)
	for _, c := range []struct{ topic, rule, search, jq, script string }{{
		"access", "_value:combined",
		`{"query":{"range":{"status":{"gte":500}}},"aggs":{"a":{"terms":{"field":"path","size":99}}}}`, `.aggregations.a.buckets[] | "\(.doc_count) \(.key)"`,
		`awk '$9 >= 500 && $9 < 600 { sub(/\?.*/, "", $7); n[$7]++ } END { for (path in n) print n[path], path }'`,
	}, {
		"auth", "_value:syslog,message:grok(^Failed password for .* from %{IP:client} port)",
		`{"query":{"term":{"program":"sshd"}},"aggs":{"a":{"terms":{"field":"client","size":99}}}}`, `.aggregations.a.buckets[] | "\(.doc_count) \(.key)"`,
		`awk '/Failed password/ { n[$(NF-3)]++ } END { for (client in n) print n[client], client }'`,
	}, {
		"postgresql", `_value:grok(^(?<time>\S+ \S+ \S+) .*LOG:  duration: %{NUMBER:ms:float} ms)`,
		`{"query":{"range":{"@timestamp":{"gte":"now-1h"}}},"sort":{"ms":"desc"},"size":20}`, `.hits.hits[]._source.ms`,
		`sed -n 's/.*duration: \([0-9.]*\) ms.*/\1/p' | sort -g | tail -20 | jq '. + 0'`,
	}} {
		file := filepath.Join(dir, c.topic+".log")
		want := s.run("{ " + c.script + "; } <" + file + " | sort")
		s.run("chronik topic create "+c.topic+" -c search.enable=true -c segment.bytes=20000"+tiering, "split -l 100 --filter 'chronik produce "+c.topic+"' "+file)
		s.awaitTiered(s.client(), c.topic, 2000)
		s.run("chronik topic alter " + c.topic + " --set 'search.parse=" + c.rule + "' --set search.time.field=time")
		for _, n := range s.Nodes() {
			var found json.RawMessage
			s.eventually(func() error { // the first complete answer of a node that knows the rule
				if err := s.post(n.ID, "/"+c.topic+"/_search?size=1&q=_exists_:time", "", &found); err != nil || !bytes.Contains(found, []byte(`"time":`)) {
					return fmt.Errorf("no line has fields yet: %v", err)
				}
				return s.post(n.ID, "/"+c.topic+"/_search?wait=hw&allow_partial_search_results=false", c.search, &found)
			})
			testutil.Must(t, os.WriteFile(filepath.Join(dir, "found"), found, 0o600))
			if got := s.run("jq -r '" + c.jq + "' " + filepath.Join(dir, "found") + " | sort"); got != want || strings.Count(want, "\n") < 4 {
				t.Errorf("%s on node %d:\n%s\nwant\n%s", c.topic, n.ID, got, want)
			}
		}
		s.run("chronik consume " + c.topic + " | cmp - " + file)
	}
}
