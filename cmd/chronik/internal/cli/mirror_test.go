package cli

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/integration/fleet"
)

func awaitMirrorStatus(t *testing.T, part string, flags ...string) {
	t.Helper()
	for end, tick := time.Now().Add(20*time.Second), time.Tick(50*time.Millisecond); ; <-tick {
		got := ok(t, "", append([]string{"mirror", "status"}, flags...)...)
		if strings.Contains(got, part) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the status lacks %q:\n%s", part, got)
		}
	}
}

func TestMirrorCommands(t *testing.T) {
	source, _ := nodeOn(t, t.TempDir())
	source = append(source, "--http", os.Getenv("CHRONIK_HTTP"))
	atSource := func(stdin string, args ...string) { ok(t, stdin, append(args, source...)...) }
	atSource("", "topic", "create", "orders")
	atSource("one\ntwo\nthree\n", "produce", "orders")
	atSource("", "group", "reset", "billing", "--topic", "orders", "--to", "2")

	sources := t.TempDir()
	describeSource := func(text string) { // renames, so that the node never reads half a file
		if err := os.WriteFile(filepath.Join(sources, "next"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(sources, "next"), filepath.Join(sources, "old.yaml")); err != nil {
			t.Fatal(err)
		}
	}
	flags, _ := nodeOn(t, t.TempDir(), func(o *broker.Options) {
		o.MirrorSources, o.Config["mirror.promote.quiet.ms"], o.Config["mirror.sync.interval.ms"] = sources, "0", "100"
	})
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", flags[1])
	prints := func(pattern string, args ...string) {
		t.Helper()
		if got := ok(t, "", args...); !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("chronik %s: %q does not match %s", strings.Join(args, " "), got, pattern)
		}
	}

	fails(t, 1, "no such file", "mirror", "add", "old", "ord.*")
	describeSource("bootstrap-server: " + source[1])
	fails(t, 1, "add --keep", "mirror", "add", "old", "ord.*", "-c", "retention.ms=90d")
	prints(`orders +1 +added`, "mirror", "add", "old", "ord.*", "-c", "search.enable=true")
	prints(`orders +1 +skipped`, "mirror", "add", "old", "ord.*")
	if r := command(t, "", "mirror", "add", "old", "ord.*", "--keep"); r.code != 1 || !strings.Contains(r.stdout, "mirrored without --keep") {
		t.Errorf("add with --keep, of a topic without it: %+v", r)
	}
	if r := command(t, "", "topic", "describe", "orders"); r.code != 0 || !strings.Contains(r.stderr, "mirror status") {
		t.Errorf("describe: %+v", r)
	}
	ok(t, "", "group", "reset", "billing", "--share", "--topic", "orders", "--to", "0")
	fails(t, 1, "is a share group in this cluster", "mirror", "move-group", "old", "billing")
	ok(t, "", "group", "delete", "billing")
	ok(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "0")
	ok(t, "", "group", "reset", "trial", "--share", "--topic", "orders", "--to", "0")
	deleted := command(t, "", "topic", "delete", "orders")
	for _, group := range []string{"billing", "trial"} {
		if deleted.code != 0 || !strings.Contains(deleted.stderr, "group "+group+" in mirror topic orders: 0 in partition 0.") {
			t.Errorf("the deletion does not give the offsets of %s: %+v", group, deleted)
		}
	}
	prints(`orders +1 +added`, "mirror", "add", "old", "ord.*", "-c", "search.enable=true")
	prints(`orders +0 +2\n`, "mirror", "move-group", "old", "billing")
	awaitMirrorStatus(t, `"high_watermark": 3`, "--json")
	prints(`orders +old +1 +copying +0\n$`, "mirror", "status", "--check")
	if got := ok(t, "", "status"); strings.Contains(got, "mirror") {
		t.Errorf("status warns of a healthy mirror: %s", got)
	}
	if r := command(t, "four\n", "produce", "orders"); r.code != 1 || !strings.Contains(r.stderr, "read-only mirror") {
		t.Errorf("produce to a mirror topic: %+v", r)
	}

	if r := command(t, "", "search", "orders", "two"); r.code != 0 || strings.Contains(r.stderr, "mirror") {
		t.Errorf("search of a healthy mirror: %+v", r)
	}

	describeSource("misspelled: true")
	awaitMirrorStatus(t, "orders, all partitions: source-file")
	prints(`source-file +-\n`, "mirror", "status")
	warnings := regexp.MustCompile(`(?m)^\{"warning":"mirror topic orders is in state source-file.*"\}\n\{"warning":"No record has a field .*"\}$`)
	for _, flag := range []string{"--count", "--max=1"} {
		if r := command(t, "", "search", "orders", "nofield:1", "--json", flag); r.code != 0 || !warnings.MatchString(r.stderr) {
			t.Errorf("search %s of a stopped mirror: %+v", flag, r)
		}
	}
	prints(`"warnings": \[\s*"mirror topic orders`, "search", "orders", "--count", "--json")
	fails(t, 1, "orders is in state source-file", "get", "orders", "key")
	fails(t, 1, "1 problem", "mirror", "status", "--check")
	prints(`Warning: +mirror topics that have stopped.*: orders`, "status")
	ok(t, "", "status", "--check")
	describeSource("bootstrap-server: " + source[1])
	awaitMirrorStatus(t, "copying")

	atSource("", "group", "reset", "workers", "--share", "--topic", "orders", "--to", "1")
	r := command(t, "", "mirror", "promote", "old", "orders")
	if r.code != 0 || !strings.Contains(r.stdout, "Promoted topic orders") || !strings.Contains(r.stdout, "group workers") {
		t.Errorf("promote: %+v", r)
	}
	fails(t, 1, "no mirror topic matches", "mirror", "status", "old")
	fails(t, 1, "no mirror topic exists", "mirror", "status", "--check")
	prints(`skipped: it has been promoted`, "mirror", "add", "old", "orders")
	ok(t, "four\n", "produce", "orders")
	prints(`^three\nfour\n$`, "consume", "orders", "--group", "billing")
}

func TestInterruptedPromotionAsksForARepeat(t *testing.T) {
	dying := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer dying.Close()
	fails(t, 1, "Repeat the command", "mirror", "promote", "old", "orders", "--http", dying.URL)
}

func TestConsumeDoubtsALocalSchemaInAPromotedMirror(t *testing.T) {
	source, _ := nodeOn(t, t.TempDir())
	ok(t, "\x00\x00\x00\x00\x01\x06tea", append([]string{"produce", "orders", "--input", "bytes"}, source...)...)
	mirrorNode(t, source[1])
	ok(t, `"string"`, "schema", "register", "orders-value", "-")
	ok(t, "\x00\x00\x00\x00\x01\x06tea", "produce", "local", "--input", "bytes")
	ok(t, "", "mirror", "add", "old", "orders")
	awaitMirrorStatus(t, `"high_watermark": 1`, "--json")
	ok(t, "", "mirror", "promote", "old", "orders")
	consume := func(topic, warning string) {
		t.Helper()
		r := command(t, "", "consume", topic, "--decode")
		if r.stdout != "tea\n" || !strings.Contains(r.stderr, warning) || warning == "" && strings.Contains(r.stderr, "schema") {
			t.Errorf("consume %s: %+v", topic, r)
		}
	}
	consume("local", "")
	consume("orders", "was not imported")
	exported := ok(t, "", "schema", "export")
	ok(t, exported, "schema", "import", "-")
	consume("orders", "")

	ok(t, "", "schema", "delete", "orders-value")
	ok(t, "", "schema", "delete", "orders-value", "--permanent")
	ok(t, exported, "schema", "import", "-")
	consume("orders", "")
	consume("local", "a deleted schema")
}

// mirrorNode starts a node that has the source "old" at an address, and makes it the default of commands.
func mirrorNode(t *testing.T, address string) {
	sources := t.TempDir()
	if err := os.WriteFile(filepath.Join(sources, "old.yaml"), []byte("bootstrap-server: "+address), 0o600); err != nil {
		t.Fatal(err)
	}
	flags, _ := nodeOn(t, t.TempDir(), func(o *broker.Options) {
		o.MirrorSources = sources
		o.Config["mirror.promote.quiet.ms"] = "0"
	})
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", flags[1])
}

func TestPromotionTakesOrNamesWhatTheSourceHas(t *testing.T) {
	source, _ := nodeOn(t, t.TempDir())
	ok(t, "", append(strings.Fields("topic create orders -c segment.ms=2000 -c compression.type=zstd -c segment.bytes=2000000 -c flush.ms=5"), source...)...)
	ok(t, "\x00\x00\x00\x00\x01\x0ccoffee", append([]string{"produce", "orders", "--input", "bytes"}, source...)...)
	ok(t, `"string"`, "schema", "register", "orders-value", "-")
	exported := ok(t, "", "schema", "export")
	mirrorNode(t, source[1])
	ok(t, "", "mirror", "add", "old", "orders", "--config", "segment.bytes=3000000")
	awaitMirrorStatus(t, `"high_watermark": 1`, "--json")
	const missing = "schema id 1, which was not imported"
	if r := command(t, "", "mirror", "promote", "old", "orders", "--dry-run"); r.code != 0 || !strings.Contains(r.stderr, missing) {
		t.Errorf("before the import: %+v", r)
	}
	ok(t, exported, "schema", "import", "-")
	r := command(t, "", "mirror", "promote", "old", "orders")
	if r.code != 0 || strings.Contains(r.stderr, missing) || !strings.Contains(r.stderr, "of its source: flush.ms=5, segment.bytes=2000000;") {
		t.Errorf("promote: %+v", r)
	}
	described := ok(t, "", "topic", "describe", "orders")
	for _, want := range []string{"segment.ms=2000", "compression.type=zstd", "segment.bytes=3000000"} {
		if !strings.Contains(described, want) {
			t.Errorf("want %s in %s", want, described)
		}
	}
}

func TestMirrorNamesAnUnreachableAddress(t *testing.T) {
	advertised, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	source, stop := nodeOn(t, dir)
	ok(t, "", append([]string{"topic", "create", "visits"}, source...)...)
	stop()
	source, _ = nodeOn(t, dir, func(o *broker.Options) { o.AdvertisePort = int(netip.MustParseAddrPort(advertised).Port()) })
	mirrorNode(t, source[1])
	if r := command(t, "", "mirror", "add", "old", "visits"); r.code != 1 || !strings.Contains(r.stdout+r.stderr, "cannot reach the source's broker at "+advertised) {
		t.Errorf("%+v", r)
	}
}
