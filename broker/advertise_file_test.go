package broker

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestParseAdvertiseFile(t *testing.T) {
	ports := []*clientPort{{name: "A"}, {name: "B"}, {name: "T", terms: portTerms{domains: []string{"example.org"}}}}
	for text, want := range map[string]string{
		"":                                    "[]",
		"# note\r\n A=a.example.org:1\r\n\n":  "[{A a.example.org 1}]",
		"B=[2001:db8::1]:65535\nA=10.0.0.1:2": "[{B 2001:db8::1 65535} {A 10.0.0.1 2}]",
		"OTHER=h:1\nPLAINTEXT=h:2":            "[]",
		"A=h:1\nB":                            "line 2: want NAME=HOST:PORT",
		"a=h:1":                               "line 1: want",
		"A=h":                                 "line 1: want",
		"A=:1":                                "line 1: want",
		"A=h:65536":                           "line 1: want",
		"A={tenant}.h:1":                      "line 1: want",
		"A=h:0":                               "cannot connect to h:0",
		"A=0.0.0.0:1":                         "cannot connect",
		"A=h:1\nA=h:2":                        "line 2: listener A appears twice",
		"T=h:1":                               "tenant-domain=",
	} {
		if got := fmt.Sprint(parseAdvertiseFile(text, ports)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestAdvertiseFileKeepsTheLastValidAddress(t *testing.T) {
	path := filepath.Join(t.TempDir(), "advertise")
	var log strings.Builder
	b := &Broker{options: Options{AdvertiseFile: path}, logger: slog.New(slog.NewTextHandler(&log, nil))}
	b.ports = []*clientPort{{}, {name: "A"}, {name: "B", host: "flag", port: 1}}
	for _, step := range [][2]string{
		{"", "[{B flag 1}]"},
		{"A=a:2\nB=b:2", "[{A a 2} {B b 2}]"},
		{"A=a:3\nB=b:", "[{A a 2} {B b 2}]"},
		{"A=a:3\nB=b:", "[{A a 2} {B b 2}]"},
		{"", "[{A a 2} {B b 2}]"},
		{"B=b:4", "[{A a 2} {B b 4}]"},
	} {
		testutil.Must(t, os.WriteFile(path, []byte(step[0]), 0o600))
		b.readAdvertiseFile()
		if got := fmt.Sprint(b.endpoints()); got != step[1] {
			t.Errorf("after %q: got %s, want %s", step[0], got, step[1])
		}
	}
	if strings.Count(log.String(), "ignoring --advertise-file") != 1 {
		t.Errorf("want one warning:\n%s", &log)
	}
}

// TestAdvertiseFile starts a node before its address is known, and then changes the address while it runs.
func TestAdvertiseFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "advertise")
	n := &testNode{t: t, dir: t.TempDir(), options: Options{AdvertiseFile: path}}
	inside := n.withListener(func(l *Listener) { l.Port = wildcard{l.Port} })
	n.start()
	shows := func(listeners string) bool {
		shown := strings.Join(strings.Fields(n.askWeb("GET", "/v1/cluster", "").Body.String()), "")
		return strings.Contains(shown, `"listeners":`+listeners)
	}
	if !shows("{}") {
		t.Error("the listener is advertised without an address")
	}
	for _, want := range []string{"first.example.org:31094", "[2001:db8::1]:9094"} {
		testutil.Must(t, os.WriteFile(path, []byte("INSIDE="+want), 0o600))
		for end := time.Now().Add(time.Minute); !shows(`{"INSIDE":"` + want + `"}`); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("/v1/cluster does not show %s", want)
			}
		}
		self := n.by(inside).ask(kmsg.NewPtrMetadataRequest(), 12).(*kmsg.MetadataResponse).Brokers[0]
		if got := addressOf(raftmeta.Endpoint{Host: self.Host, Port: self.Port}); got != want {
			t.Errorf("clients are told %s, want %s", got, want)
		}
	}
}

// wildcard is a port on loopback that claims to listen on all addresses.
type wildcard struct{ net.Listener }

func (w wildcard) Addr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4zero, Port: w.Listener.Addr().(*net.TCPAddr).Port}
}
