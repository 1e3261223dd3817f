package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/endpoint"
	"github.com/chronik-stream/chronik/internal/base/tlsport"
)

// One address selects the cluster for a whole command. Of the Kafka and the HTTP address, the one with the higher source
// is trusted; the other is used only if it leads to the same cluster, and is discovered otherwise.

// Source is where a flag's value came from, lowest precedence first.
type Source int

const (
	FromDefault Source = iota
	fromProfile
	fromEnvironment
	fromCommandLine
)

// probeWait is the timeout for probing an address that may be wrong.
const probeWait = 2 * time.Second

// httpCommand is a command that uses the HTTP port. Embed HTTPOnly or BothPorts to be one.
type httpCommand interface{ usesKafka() bool }

type (
	HTTPOnly  struct{}
	BothPorts struct{}
)

func (HTTPOnly) usesKafka() bool  { return false }
func (BothPorts) usesKafka() bool { return true }

// SourceOf says whether a flag was set on the command line, in the environment, or not at all.
func (a *App) SourceOf(flag string) Source {
	if a.Given[flag] {
		return fromCommandLine
	}
	if os.Getenv("CHRONIK_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))) != "" {
		return fromEnvironment
	}
	return FromDefault
}

// Prepare runs before every command that talks to a cluster. It determines the target cluster, and asks for
// confirmation.
func (f *Flags) Prepare(a *App, cmd any) error {
	kafka, web, err := f.applyProfile(a)
	if err != nil {
		return err
	}
	if f.TLSCert != "" && f.TLSCA == "" {
		f.TLSCA = tlsport.SystemCAs
	}
	overHTTP, usesHTTP := cmd.(httpCommand)
	usesKafka := !usesHTTP || overHTTP.usesKafka()
	_, local := f.LocalSocket()
	switch {
	case local && (f.User == "" || web == FromDefault):
		f.useSocket()
	case local || !usesHTTP && kafka >= web && web != fromCommandLine:
		err = f.useHTTP(a)
	default:
		err = f.useHTTP(a)
		if err == nil {
			err = f.alignPorts(a, kafka, web, usesKafka, usesHTTP)
		}
	}
	if d, ok := cmd.(Destructive); ok && err == nil {
		return f.Confirm(a, d)
	}
	return err
}

func (f *Flags) alignPorts(a *App, kafka, web Source, usesKafka, usesHTTP bool) error {
	switch {
	case kafka > web:
		err := f.FindHTTP(a)
		if errors.Is(err, errNoHTTPPort) { // the command may not need it
			f.unreachable, err = err, nil
		}
		return err
	case web > kafka && usesKafka:
		return f.findKafka(a, kafka)
	case web == kafka && (web > FromDefault || usesKafka && usesHTTP):
		return f.checkSameCluster(a)
	}
	return nil
}

var errNoHTTPPort = errors.New("cannot find the HTTP port")

// FindHTTP points --http at the cluster of --bootstrap-server.
func (f *Flags) FindHTTP(a *App) error {
	link, host, err := f.askKafka(a)
	if err != nil {
		return err
	}
	candidates := []string{f.HTTP}
	for _, address := range link.From(host) {
		candidates = append(candidates, f.secured(cmdline.NodeURL(address)))
	}
	for _, f.HTTP = range candidates {
		other, err := f.askHTTP(a)
		if err == nil && other.Cluster == link.Cluster {
			return nil
		}
	}
	return fmt.Errorf("%w of the cluster at %s: none of %s belongs to it. Give its address with --http",
		errNoHTTPPort, strings.Join(f.BootstrapServer, ","), strings.Join(candidates, ", "))
}

// findKafka points --bootstrap-server at the cluster of --http.
func (f *Flags) findKafka(a *App, given Source) error {
	link, err := f.askHTTP(a)
	if err != nil || link.Cluster == "" { // a proxy may have removed the header
		return err
	}
	at, _ := url.Parse(f.HTTP) // it has responded
	tried, timeout := []string{}, f.Timeout
	defer func() { f.Timeout = timeout }()
	f.Timeout = min(timeout, probeWait)
	candidates := link.From(at.Hostname())
	if given > FromDefault || f.User == "" && f.TLSCert == "" { // credentials never go to the default address on a guess
		candidates = append(candidates, strings.Join(f.BootstrapServer, ","))
	}
	for _, address := range candidates {
		f.BootstrapServer = strings.Split(address, ",")
		other, _, err := f.askKafka(a)
		if err == nil && other.Cluster == link.Cluster {
			return nil
		}
		if err == nil {
			err = errors.New("it belongs to another cluster")
		}
		tried = append(tried, address+": "+strings.SplitN(err.Error(), "\n", 2)[0])
	}
	return fmt.Errorf("cannot find the Kafka port of the cluster at %s. Give its address with --bootstrap-server\n%s", f.HTTP, strings.Join(tried, "\n"))
}

// checkSameCluster rejects two addresses that are known to lead to different clusters. One that does not respond is left
// to the command, which may not need it.
func (f *Flags) checkSameCluster(a *App) error {
	web, err := f.askHTTP(a)
	if err != nil || web.Cluster == "" {
		return nil
	}
	defer func(timeout time.Duration) { f.Timeout = timeout }(f.Timeout)
	f.Timeout = min(f.Timeout, probeWait)
	if kafka, _, err := f.askKafka(a); err == nil && kafka.Address != "" && kafka.Cluster != web.Cluster {
		return cmdline.WrongUse("--bootstrap-server %s and --http %s belong to different clusters: give only one of them", strings.Join(f.BootstrapServer, ","), f.HTTP)
	}
	return nil
}

// askKafka returns the link of a node at the Kafka address, and the host at which that node was reached.
func (f *Flags) askKafka(a *App) (link endpoint.Link, host string, err error) {
	err = f.InTime(a, func(ctx context.Context, client *kgo.Client) (err error) {
		for i, seed := range client.SeedBrokers() {
			var resp *kmsg.DescribeClusterResponse
			resp, err = kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, seed)
			if err != nil {
				continue
			}
			host, _ = cmdline.BareAddress("", f.BootstrapServer[i]) // connect has accepted it
			if name, _, err := net.SplitHostPort(host); err == nil {
				host = name
			}
			link.Cluster = endpoint.Fingerprint(resp.ClusterID)
			resp.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == endpoint.Tag {
					link = endpoint.Parse(string(value))
				}
			})
			return nil
		}
		return err
	})
	return link, host, err
}

// askHTTP returns the link of the node at the HTTP address. It sends no credentials: the node may be another cluster's.
func (f *HTTPFlags) askHTTP(a *App) (endpoint.Link, error) {
	ctx, cancel := context.WithTimeout(a.Ctx, probeWait)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(f.HTTP, "/")+"/readyz", nil)
	if err != nil {
		return endpoint.Link{}, err
	}
	resp, err := f.client.Do(req)
	if err != nil {
		return endpoint.Link{}, fmt.Errorf("%w\n%s", err, noHTTP)
	}
	return endpoint.Parse(resp.Header.Get(endpoint.Header)), resp.Body.Close()
}
