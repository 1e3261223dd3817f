package backup

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// shop is a PostgreSQL server, and a Connect worker with the files of examples/connect.
type shop struct {
	*site
	env []string
}

// launch starts a server, which gets the signal stop when the test ends.
func (s *shop) launch(dir string, stop syscall.Signal, command string) *fleet.Process {
	cmd := exec.Command("bash", "-c", "exec "+command)
	cmd.Dir, cmd.Env = dir, s.env
	p, err := fleet.Launch(cmd, filepath.Join(s.t.TempDir(), "log"))
	testutil.Must(s.t, err)
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Log(p.LogTail(30))
		}
		testutil.Must(s.t, p.Signal(stop))
		<-p.Done()
	})
	return p
}

func (s *shop) sql(statements string) (string, error) {
	cmd := exec.CommandContext(s.bounded(), "psql", "-qAt", "-v", "ON_ERROR_STOP=1")
	cmd.Env, cmd.Stdin = s.env, strings.NewReader(statements)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

// startPostgres returns when the server accepts statements. options are for its command line.
func startPostgres(s *site, port int, options string) *shop {
	t := s.t
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(programs) == 0 {
		t.Fatal("PostgreSQL is missing: run integration/setup.sh postgresql")
	}
	data, err := os.MkdirTemp("", "chronik-postgres-") // its user cannot enter a directory of the test
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, os.RemoveAll(data)) })
	as := programs[0] + "/"
	if os.Geteuid() == 0 {
		s.run("chown postgres " + data)
		as = "setpriv --reuid postgres --regid postgres --clear-groups " + as
	}
	s.run("cd / && " + as + "initdb -A trust -U shop -N " + data)
	shop := &shop{s, append(os.Environ(), "PGHOST=127.0.0.1", fmt.Sprint("PGPORT=", port), "PGUSER=shop", "PGPASSWORD=unused", "PGDATABASE=postgres")}
	shop.launch("/", syscall.SIGINT, fmt.Sprintf("%spostgres -D %s -h 127.0.0.1 -p %d -k '' -c fsync=off %s", as, data, port, options))
	s.eventually(func() error {
		_, err := shop.sql("SELECT 1")
		return err
	})
	return shop
}

func startShop(s *site) *shop {
	t := s.t
	port, err := fleet.FreePorts("127.0.0.1", 2)
	testutil.Must(t, err)
	shop := startPostgres(s, port, "-c wal_level=logical")
	_, err = shop.sql(`CREATE TABLE products (id int PRIMARY KEY, status text, price numeric(9,2));
		INSERT INTO products SELECT i, 'new', i / 4.0 FROM generate_series(1, 200) i`)
	testutil.Must(t, err)

	dir := t.TempDir()
	s.run("cp "+filepath.Join(root, "examples", "connect", "*.{xml,properties}")+" "+dir,
		"cd "+dir+" && mvn -q -B dependency:copy-dependencies -DoutputDirectory=work/lib",
		fmt.Sprintf("printf '%%s\\n' bootstrap.servers=%s listeners=http://127.0.0.1:%d >>%s/worker.properties", strings.Join(s.Bootstrap(), ","), port+1, dir),
		"printf '%s\\n' topic.creation.default.{partitions=3,segment.ms=1000,min.cleanable.dirty.ratio=0.01,delete.retention.ms=1000} >>"+dir+"/postgres.properties")
	shop.launch(dir, syscall.SIGINT, "java -XX:TieredStopAtLevel=1 -cp 'work/lib/*' org.apache.kafka.connect.cli.ConnectStandalone worker.properties postgres.properties")
	return shop
}

func (s *shop) change(chance *rand.Rand) {
	var statements strings.Builder
	for range 1000 {
		id, status := chance.IntN(600), []string{"new", "listed", "sold"}[chance.IntN(3)]
		switch price := float64(chance.IntN(100_000)-500) / 100; chance.IntN(8) {
		case 0:
			fmt.Fprintf(&statements, "DELETE FROM products WHERE id = %d;\n", id)
		case 1: // a new key
			fmt.Fprintf(&statements, "UPDATE products SET id = -id WHERE id = %d AND NOT EXISTS (SELECT FROM products WHERE id = -%[1]d);\n", id)
		case 2:
			fmt.Fprintf(&statements, "BEGIN; DELETE FROM products WHERE id < %d; ROLLBACK;\n", id)
		default:
			fmt.Fprintf(&statements, "INSERT INTO products VALUES (%d, '%s', %.2f) ON CONFLICT (id) DO UPDATE SET status = excluded.status, price = excluded.price;\n",
				id, status, price)
		}
	}
	_, err := s.sql(statements.String())
	testutil.Must(s.t, err)
}

// expectSame waits until each of some nodes has the table's count and sum for each status, and no other documents.
func (s *shop) expectSame(topic string, nodes ...int32) {
	s.t.Helper()
	want, err := s.sql("SELECT status, count(*), sum(price) FROM products GROUP BY 1 ORDER BY 1; SELECT count(*) FROM products")
	testutil.Must(s.t, err)
	const search = `{"size":0,"track_total_hits":true,"aggs":{"status":{"terms":{"field":"payload.after.status","order":{"_key":"asc"}},` +
		`"aggs":{"sum":{"sum":{"field":"payload.after.price"}}}}}}`
	for _, node := range nodes {
		s.eventually(func() error {
			var found struct {
				Hits         struct{ Total struct{ Value int } }
				Aggregations struct {
					Status struct {
						Buckets []struct {
							Key   string
							Count int `json:"doc_count"`
							Sum   struct{ Value float64 }
						}
					}
				}
			}
			err := s.post(node, "/"+topic+"/_search?allow_partial_search_results=false", search, &found)
			got := ""
			for _, b := range found.Aggregations.Status.Buckets {
				got += fmt.Sprintf("%s|%d|%.2f\n", b.Key, b.Count, b.Sum.Value)
			}
			got += fmt.Sprintln(found.Hits.Total.Value)
			if err == nil && got != want {
				err = fmt.Errorf("node %d has\n%swant\n%s", node, got, want)
			}
			return err
		})
	}
}

// With Connect's default converters, the topic of a table counts as the table does.
func TestDebeziumTopicEqualsItsTable(t *testing.T) {
	testutil.SkipUnlessFull(t, "examples")
	const topic = "shop.public.products"
	store := t.TempDir()
	site := newSite(t, store, 3, quickly(store)...)
	site.run("chronik serve ", "chronik status --check")
	s, chance := startShop(site), rand.New(rand.NewPCG(testutil.Seed(t), 0))
	s.expectSame(topic, 1, 2, 3)
	for _, n := range s.Nodes() {
		s.change(chance)
		testutil.Must(t, n.Kill())
		s.change(chance)
		s.expectSame(topic, s.Others(n.ID)[0].ID)
		testutil.Must(t, n.Start(s.bounded()))
		s.expectSame(topic, 1, 2, 3)
	}
	s.run("chronik status --check")
	versions := func() (count int) {
		_, err := fmt.Sscan(s.run("chronik search "+topic+" --count --history"), &count)
		testutil.Must(t, err)
		return count
	}
	before := versions()
	s.run("chronik topic alter " + topic + " --set cleanup.policy=compact --yes")
	s.eventually(func() error {
		if now := versions(); now > before/2 {
			return fmt.Errorf("compaction has left %d of %d versions", now, before)
		}
		return nil
	})
	s.expectSame(topic, 1, 2, 3)
	s.change(chance)
	s.rebuild(topic)
	s.expectSame(topic, 1, 2, 3)
	s.run("chronik backup now", "chronik backup restore "+topic+" --as restored")
	s.expectSame("restored", 1, 2, 3)
}
