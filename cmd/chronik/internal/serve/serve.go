// Package serve is the command `chronik serve`: it merges the settings of a node, opens its ports, and runs it as a service.
package serve

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/units"
	"github.com/chronik-stream/chronik/partition/log"
)

// Command runs a node. A single node is a cluster of one. Nodes that name each other with --join form a cluster once
// --bootstrap-expect of them have met.
type Command struct {
	Config            []string          `sep:"none" help:"YAML file whose keys are the names of these flags; repeatable. Key by key, the command line overrides the environment, which overrides the files." placeholder:"FILE"`
	Unset             []string          `help:"Let a setting that the node remembers from its last start return to its default: a flag such as tls-cert, a broker config, or listener.NAME." placeholder:"NAME"`
	Container         bool              `help:"Use the defaults of the container image: serve Kafka and HTTP on all addresses, and advertise 127.0.0.1 to clients."`
	DataDir           string            `default:"./data" help:"Everything durable. Default: ${default}." placeholder:"DIR"`
	NodeID            int32             `name:"node-id" default:"0" help:"Kafka broker id, at least 1. 0: choose one at the first start and keep it."`
	KafkaListen       string            `default:"127.0.0.1:9092" help:"Address for Kafka clients. Port 0 picks a free one. Default: ${default}." placeholder:"HOST:PORT"`
	KafkaAdvertise    string            `help:"Where clients are told to connect. Default: --kafka-listen." placeholder:"HOST:PORT"`
	TLSCert           string            `name:"tls-cert" help:"Certificate for the Kafka and HTTP ports, followed by any intermediates (PEM). Reloaded when it changes." placeholder:"FILE"`
	TLSKey            string            `name:"tls-key" help:"Private key of --tls-cert (PEM, not encrypted)." placeholder:"FILE"`
	TLSClientCA       string            `name:"tls-client-ca" help:"CA bundle (PEM) for client certificate authentication (mTLS)." placeholder:"FILE"`
	KafkaTLS          string            `name:"kafka-tls" help:"off, optional (accept TLS and plaintext) or required. Default: optional with --tls-cert, otherwise off." placeholder:"WHEN"`
	KafkaAuth         string            `name:"kafka-auth" help:"Whether Kafka and HTTP clients must authenticate: optional or required. Default: optional." placeholder:"WHEN"`
	AnonymousSearch   bool              `help:"Let HTTP clients search without credentials although authentication is required. Enforced ACLs still apply, to User:ANONYMOUS."`
	HTTPTLS           string            `name:"http-tls" help:"optional (accept HTTPS and HTTP) or required (only /healthz and /readyz answer over HTTP). Default: optional." placeholder:"WHEN"`
	Listener          []string          `sep:";" help:"Additional port for Kafka clients, with its own addresses and rules; repeatable: 'PUBLIC=0.0.0.0:9094 advertise=b1.example.org:9094 tls=required auth=required'. Clients are told only about listeners with the same name." placeholder:"NAME=HOST:PORT …"`
	AdvertiseFile     string            `help:"File with lines NAME=HOST:PORT that set where clients of each --listener are told to connect. Reloaded when it changes." placeholder:"FILE"`
	PeerListen        string            `default:"127.0.0.1:9093" help:"Address for other nodes: Raft, replication, forwarded requests. Default: ${default}." placeholder:"HOST:PORT"`
	PeerAdvertise     string            `help:"Where other nodes are told to connect. Default: --peer-listen." placeholder:"HOST:PORT"`
	PeerTLSCert       string            `name:"peer-tls-cert" help:"Certificate for mutual TLS between nodes (PEM). Needs --peer-tls-key and --peer-tls-ca. Reloaded when it changes." placeholder:"FILE"`
	PeerTLSKey        string            `name:"peer-tls-key" help:"Private key of --peer-tls-cert (PEM, not encrypted)." placeholder:"FILE"`
	PeerTLSCA         string            `name:"peer-tls-ca" help:"CA bundle (PEM) that verifies the certificates of all nodes. Reloaded when it changes." placeholder:"FILE"`
	PeerTLS           string            `name:"peer-tls" help:"required, optional (also accept plaintext) or auto (a node that last ran without TLS accepts plaintext until all nodes have TLS). Default: auto." placeholder:"WHEN"`
	GossipListen      string            `default:"127.0.0.1:7946" help:"Address for discovery, TCP and UDP. Default: ${default}." placeholder:"HOST:PORT"`
	GossipAdvertise   string            `help:"Gossip address that other nodes connect to. Default: --gossip-listen." placeholder:"HOST:PORT"`
	GossipKey         string            `help:"Key that encrypts discovery, and that nodes without peer TLS must prove on the peer port: 16, 24 or 32 bytes in base64. Required beyond loopback. Better in CHRONIK_GOSSIP_KEY than on the command line." placeholder:"BASE64"`
	HTTPListen        string            `name:"http-listen" default:"127.0.0.1:6092" help:"Address for the console, search, health, metrics and status. Default: ${default}." placeholder:"HOST:PORT"`
	RegistryListen    string            `help:"Address that serves only the schema registry, such as 127.0.0.1:8081. The HTTP port always has it under /registry. Default: none." placeholder:"HOST:PORT"`
	Console           string            `default:"auto" enum:"auto,on,read,off" help:"The web console: on, read (read-only), off, or auto (on, but read-only for anonymous users if --http-listen is not loopback). Default: ${default}." placeholder:"MODE"`
	ConsoleHost       []string          `help:"Names under which browsers may open the console without TLS, besides localhost, IP addresses and the advertised hosts." placeholder:"NAME"`
	Join              []string          `help:"Gossip addresses of one or more cluster members." placeholder:"HOST:PORT"`
	BootstrapExpect   int               `default:"1" help:"How many new nodes must have met before they form a cluster: 1, 3 or 5. Ignored once the cluster exists. Default: ${default}."`
	Rack              string            `help:"Failure domain of this node."`
	ObjectStore       string            `help:"Where backups and tiered storage go, the same on all nodes: s3://BUCKET/PREFIX?endpoint=URL&region=NAME, or a directory. Default: objects in --data-dir." placeholder:"LOCATION"`
	BackupStore       string            `help:"A second store for backups, the same on all nodes. It also gets a copy of the tiered records. Default: --object-store." placeholder:"LOCATION"`
	MirrorSources     string            `help:"Directory with a file NAME.yaml for each cluster that topics may be mirrored from, the same on all nodes." placeholder:"DIR"`
	NotifyTargets     string            `help:"Directory with a file NAME.yaml for each webhook that alerts may be sent to, the same on all nodes. Reloaded when it changes." placeholder:"DIR"`
	Restore           string            `help:"Form the cluster from a backup in this object store. All nodes need it, and empty data directories." placeholder:"LOCATION"`
	RestoreSkipBroken bool              `help:"Instead of failing, restore a partition as empty if its backup has lost an object, and log its name."`
	RestorePoint      string            `help:"ID of the point or cluster to restore, from 'chronik backup list'. Default: the newest complete point." placeholder:"ID"`
	RestoreAt         string            `help:"Restore the newest complete point that began at or before this time, such as 2026-12-20T12:00:00Z." placeholder:"TIME"`
	AuditLog          string            `help:"File for the audit log of authentications, metadata changes and denials, as JSON lines; stderr for standard error." placeholder:"FILE"`
	Set               map[string]string `complete:"broker-config" help:"Kafka broker config by its Kafka name, repeatable." placeholder:"KEY=VALUE"`
	Watchdog          time.Duration     `default:"0" help:"Kill the node if it hangs for this long, so that clients fail over. A service manager must restart it. 0: off. Try 1s." placeholder:"DURATION"`
	StopWait          time.Duration     `default:"${stop_wait}" help:"Time limit for a graceful shutdown. The node keeps serving until it is safe to stop, or only 30s are left. 0: stop at once. Default: 2m as a systemd service of Type=notify, else 0." placeholder:"DURATION"`
	LogLevel          slog.Level        `default:"info" help:"debug, info, warn or error."`
	LogFormat         string            `default:"text" enum:"text,json" help:"text or json."`

	resolved *resolution // where the values above came from
}

// stopReserve is the last part of --stop-wait. It is reserved for moving leadership, sending outstanding responses, and
// syncing.
const stopReserve = 30 * time.Second

// Process is what a node needs of the program that runs it.
type Process struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Version        string
	Warnings       []string // about the environment, for the node's log
}

// Serve runs the node until ctx ends. Call Parse first.
func (c *Command) Serve(ctx context.Context, p Process) error {
	abortOnCrash()
	if c.Watchdog != 0 && os.Getpid() == 1 {
		return beInit(ctx)
	}
	options, err := c.options(ctx, p)
	if err != nil {
		return err
	}
	tuneRuntime()
	running := ctx
	if c.TLSCert != "" || c.PeerTLSCert != "" || len(c.Listener) > 0 {
		var stop func()
		running, options.Reload, stop = hangups(ctx, p.Stdin)
		defer stop()
	}
	served := false
	err = c.guarded(options.Logger, func() error {
		return c.notifying(running, options, func(b *broker.Broker) {
			served = true
			if err := c.resolved.remember(c.DataDir); err != nil { // a full disk must not prevent the start
				options.Logger.Warn("the node cannot remember its settings, so the next start must repeat them all", "err", err)
			}
			// The one line that scripts wait for.
			fmt.Fprintf(p.Stdout, "chronik ready node=%d kafka=%s peer=%s gossip=%s http=%s\n",
				b.NodeID(), options.Kafka.Addr(), options.Peer.Addr(), b.GossipAddress(), options.HTTP.Addr())
			if c.Console != "off" {
				options.Logger.Info("the console is open", "url", consoleURL(&options))
			}
		})
	})
	if err != nil && (served || ctx.Err() != nil && failedToStart(err)) { // a signal is the normal way to stop a node, so the error is real
		return cmdline.Exit{Code: 1, Err: err}
	}
	return err
}

// consoleURL is where a browser on this machine finds the console.
func consoleURL(o *broker.Options) string {
	scheme, address := "http", *o.HTTP.Addr().(*net.TCPAddr)
	if o.Security.CertFile != "" {
		scheme = "https"
	}
	if address.IP.IsUnspecified() {
		address.IP = net.IPv4(127, 0, 0, 1)
	}
	return scheme + "://" + address.String() + "/console/"
}

// failedToStart reports whether a node that was interrupted during startup failed for another reason.
func failedToStart(err error) bool {
	_, interrupted := errors.AsType[cmdline.Interruption](err)
	return errors.Is(err, log.ErrDirFailed) || !interrupted && !errors.Is(err, context.Canceled)
}

// options opens the listeners, so that a port in use is known before anything is touched.
func (c *Command) options(ctx context.Context, p Process) (o broker.Options, err error) {
	logger := c.logger(p.Stderr)
	for _, warning := range p.Warnings {
		logger.Warn(warning)
	}
	c.resolved.log(logger)
	if runtime.GOOS == "darwin" {
		logger.Warn("macOS is supported only for development; if producing is slow, try --set log.flush.mode=os")
	}
	if c.KafkaAuth == "required" && c.PeerTLSCert == "" && c.GossipKey == "" {
		logger.Warn("clients must authenticate, but any process that reaches the peer port can join as a node and read all "+
			"records: set --gossip-key, or --peer-tls-cert, --peer-tls-key and --peer-tls-ca", "address", c.PeerListen)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for key, text := range c.Set {
		c.Set[key] = units.ConfigNumber(key, text)
		if c.Set[key] != text {
			logger.Info("config read", "name", key, "given", text, "value", c.Set[key])
		}
	}
	if err := c.check(); err != nil {
		return o, err
	}
	if err := config.Broker.ValidateStatic(c.Set); err != nil {
		return o, cmdline.WrongUse("--set: broker config: %w", err)
	}
	o = broker.Options{
		DataDir: c.DataDir, NodeID: c.NodeID, Rack: c.Rack, Config: c.Set,
		Gossip: c.GossipListen, GossipAdvertise: c.GossipAdvertise, Join: c.Join, BootstrapExpect: c.BootstrapExpect,
		PeerListen: c.PeerListen, PeerAdvertise: c.PeerAdvertise, Logger: logger, Registry: registry, Version: p.Version, AuditLog: c.AuditLog,
		Console: c.Console, ConsoleHosts: c.ConsoleHost, AdvertiseFile: c.AdvertiseFile,
	}
	o.BackupStore, o.MirrorSources = c.BackupStore, c.MirrorSources
	o.NotifyTargets = c.NotifyTargets
	o.Kept = c.resolved.keptNames()
	o.Unset = c.resolved.unset
	o.Copied = c.resolved.copied
	o.RemoveGossipKey = c.resolved.removesGossipKey
	o.ObjectStore, o.Restore, err = c.backupOptions()
	if err != nil {
		return o, err
	}
	o.TurnWait, o.Hurry = max(0, c.StopWait-stopReserve), cmdline.SecondSignal(ctx)
	o.Security = broker.Security{
		CertFile: c.TLSCert, KeyFile: c.TLSKey, ClientCAFile: c.TLSClientCA,
		KafkaTLS: c.KafkaTLS, KafkaAuth: c.KafkaAuth, HTTPTLS: c.HTTPTLS, AnonymousSearch: c.AnonymousSearch,
	}
	o.PeerSecurity = broker.PeerSecurity{CertFile: c.PeerTLSCert, KeyFile: c.PeerTLSKey, CAFile: c.PeerTLSCA, Mode: c.PeerTLS}
	if err := errors.Join(o.Security.Check(), o.PeerSecurity.Check()); err != nil {
		return o, cmdline.WrongUse("%w", err)
	}
	if c.KafkaAdvertise != "" {
		o.AdvertiseHost, o.AdvertisePort, err = splitAdvertised(c.KafkaAdvertise)
		if err != nil {
			return o, cmdline.WrongUse("--kafka-advertise: %w", err)
		}
	}
	o.GossipKey, err = base64.StdEncoding.DecodeString(c.GossipKey)
	if err != nil {
		return o, cmdline.WrongUse("--gossip-key is not base64")
	}
	return o, c.Listen(ctx, &o)
}

func (c *Command) backupOptions() (store string, restore broker.Restore, err error) {
	for flag, location := range map[string]string{"--object-store": c.ObjectStore, "--backup-store": c.BackupStore, "--restore": c.Restore} {
		if _, err := objstore.Open(location); err != nil && location != "" {
			return "", restore, cmdline.WrongUse("%s: %w", flag, err)
		}
	}
	restore = broker.Restore{From: c.Restore, Point: c.RestorePoint, SkipBroken: c.RestoreSkipBroken}
	if c.Restore == "" && (c.RestorePoint+c.RestoreAt != "" || c.RestoreSkipBroken) {
		return "", restore, cmdline.WrongUse("--restore-point, --restore-at and --restore-skip-broken need --restore")
	}
	if c.RestoreAt != "" { // exact, because all nodes must read the same time
		restore.At, err = time.Parse(time.RFC3339, c.RestoreAt)
		if err != nil {
			return "", restore, cmdline.WrongUse("--restore-at %q: want a time with a zone, such as 2026-12-20T12:00:00Z", c.RestoreAt)
		}
	}
	return c.ObjectStore, restore, nil
}

// check rejects settings that would otherwise fail later or on another node.
func (c *Command) check() error {
	for flag, address := range map[string]*string{
		"--kafka-listen": &c.KafkaListen, "--kafka-advertise": &c.KafkaAdvertise, "--peer-listen": &c.PeerListen, "--peer-advertise": &c.PeerAdvertise,
		"--gossip-listen": &c.GossipListen, "--gossip-advertise": &c.GossipAdvertise, "--http-listen": &c.HTTPListen,
		"--registry-listen": &c.RegistryListen,
	} {
		var err error
		*address, err = cmdline.BareAddress(flag, *address)
		if err != nil {
			return err
		}
		if _, _, err := net.SplitHostPort(*address); err != nil && *address != "" {
			return cmdline.WrongUse("%s %s: want HOST:PORT, such as 127.0.0.1:9092", flag, *address)
		}
	}
	for _, address := range c.Join {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return cmdline.WrongUse("--join %s: want HOST:PORT, such as n1.example.org:7946", address)
		}
	}
	switch {
	case c.BootstrapExpect != 1 && c.BootstrapExpect != 3 && c.BootstrapExpect != 5:
		return cmdline.WrongUse("--bootstrap-expect %d: a cluster is formed by 1, 3 or 5 nodes; others join it later", c.BootstrapExpect)
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		return cmdline.WrongUse("--bootstrap-expect needs --join: the nodes must find each other")
	case c.Watchdog != 0 && c.Watchdog < minWatchdog:
		return cmdline.WrongUse("--watchdog %v: at least %v, or a busy machine is taken for one that hangs", c.Watchdog, minWatchdog)
	case c.StopWait != 0 && c.StopWait <= stopReserve:
		return cmdline.WrongUse("--stop-wait %v: the stop itself may take %v, which leaves no time to wait; give more, or 0", c.StopWait, stopReserve)
	}
	for _, given := range []struct{ flag, address string }{{"--peer-advertise", c.PeerAdvertise}, {"--gossip-advertise", c.GossipAdvertise}} {
		if given.address == "" {
			continue
		}
		if _, _, err := splitAdvertised(given.address); err != nil {
			return cmdline.WrongUse("%s: %w", given.flag, err)
		}
	}
	return nil
}

// Listen opens the ports of o, all or none.
func (c *Command) Listen(ctx context.Context, o *broker.Options) (err error) {
	var opened []net.Listener
	defer func() {
		for _, l := range opened {
			if err != nil {
				err = errors.Join(err, l.Close())
			}
		}
	}()
	for _, port := range []struct {
		to                       *net.Listener
		flag, address, advertise string
		mustAdvertise            bool
	}{
		{&o.Kafka, "kafka", c.KafkaListen, c.KafkaAdvertise, true},
		{&o.Peer, "peer", c.PeerListen, c.PeerAdvertise, true},
		{&o.HTTP, "http", c.HTTPListen, "", false},
		{&o.SchemaRegistry, "registry", c.RegistryListen, "", false},
	} {
		if port.flag == "registry" && port.address == "" {
			continue
		}
		*port.to, err = listen(ctx, o.Logger, "--"+port.flag+"-listen", port.address, c.authenticates(port.flag))
		if err != nil {
			return err
		}
		opened = append(opened, *port.to)
		if tcp := (*port.to).Addr().(*net.TCPAddr); port.mustAdvertise && port.advertise == "" && tcp.IP.IsUnspecified() {
			return cmdline.WrongUse("--%s-listen %s is a wildcard address: set --%s-advertise to the one that others should use", port.flag, port.address, port.flag)
		}
	}
	more, err := c.openListeners(ctx, o)
	opened = append(opened, more...)
	return err
}

// authenticates reports whether a port, named by the start of its flag, serves only callers with credentials.
func (c *Command) authenticates(port string) bool {
	if port == "peer" {
		return c.GossipKey != "" || c.PeerTLSCert != ""
	}
	return port != "http" && c.KafkaAuth == "required"
}

func (c *Command) logger(to io.Writer) *slog.Logger {
	options := &slog.HandlerOptions{Level: c.LogLevel}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(to, options))
	}
	return slog.New(slog.NewTextHandler(to, options))
}

// listen opens a port. guarded means that the port serves only authenticated clients.
func listen(ctx context.Context, logger *slog.Logger, flag, address string, guarded bool) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%s: %w\nAnother node may be running there: stop it, or choose another port with %s", flag, err, flag)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	if tcp, ok := l.Addr().(*net.TCPAddr); ok && !tcp.IP.IsLoopback() && !guarded {
		logger.Warn("listening beyond this machine without authentication: any client that reaches the port can do anything",
			"flag", flag, "address", l.Addr())
	}
	return l, nil
}

// splitAdvertised parses an address that others are told to connect to.
func splitAdvertised(s string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(s)
	if err != nil {
		return "", 0, err
	}
	port, err = strconv.Atoi(text)
	if err != nil || port < 0 || port > 65535 || host == "" {
		return "", 0, fmt.Errorf("%q is not HOST:PORT", s)
	}
	if net.ParseIP(host).IsUnspecified() {
		return "", 0, fmt.Errorf("%s is a wildcard address, to which others cannot connect: give a name or an IP address of this machine", s)
	}
	return host, port, nil
}
