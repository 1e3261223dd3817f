package broker

import (
	"net"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/notify"
)

func (b *Broker) newNotifier() *notify.Service {
	return notify.New(notify.Options{
		NodeID: b.nodeID, Dir: b.options.NotifyTargets, Meta: b.meta, ConsoleURL: b.advertisedConsole(), Dial: b.options.dial,
		Cluster: func() apitypes.Cluster { return b.status.Cluster() },
		Controller: func() int32 {
			if b.cluster.OutOfTouch() {
				return -1
			}
			return b.cluster.Controller()
		},
		Now: b.now, Logger: b.logger, Audit: b.audit, Registerer: b.options.Registry,
	})
}

// advertisedConsole is the node's best guess at where other machines find its console, or empty if it has none.
func (b *Broker) advertisedConsole() string {
	host, port, err := net.SplitHostPort(b.httpAddress())
	if err != nil || b.options.Console == "off" {
		return ""
	}
	if !isLoopback(b.options.HTTP) {
		host = b.ports[0].host
	}
	if b.options.Security.CertFile != "" {
		return "https://" + net.JoinHostPort(host, port)
	}
	return "http://" + net.JoinHostPort(host, port)
}
