package broker

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"

	"github.com/chronik-stream/chronik/authn"
	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/httpapi/console"
	"github.com/chronik-stream/chronik/internal/limits/httpconn"
	"github.com/chronik-stream/chronik/internal/security/tlsport"
	"github.com/chronik-stream/chronik/keys"
	"github.com/chronik-stream/chronik/rights"
)

// newConsole makes the web console. Requests end with life.
func (b *Broker) newConsole(life context.Context, apiKeys *keys.Keeper) *console.Console {
	return console.New(life, console.Options{
		Mode: b.options.Console, Loopback: isLoopback(b.options.HTTP), Hosts: b.ownHosts(), LoginRequired: b.requiresLogin(),
		NodeID: b.nodeID, Version: b.options.Version, KafkaAddress: b.kafkaAddress(),
		Encrypted: isEncrypted, Account: apiKeys.Account, Port: b.web,
		Login: func(r *http.Request) (authn.Login, error) {
			login, err := b.webUser(r)
			return authn.Login(login), err
		},
		Client: func(who rights.Caller, clientID string) console.Client { return b.api.NewProducer(who, clientID) },
		Call: func(ctx context.Context, address string, body []byte) ([]byte, error) {
			return b.cluster.Call(ctx, address, cluster.MethodConsole, body)
		},
		Meta: b.meta, Host: b.host, Rights: b.rights, Settings: b.settings, Isolated: b.cluster.Isolated,
		Schemas: b.schemas.Of, Budget: b.budget, Tasks: &b.tasks, Now: b.now, Logger: b.logger, Audit: b.audit,
	})
}

// ownHosts are the names under which a browser may reach the HTTP port without TLS.
func (b *Broker) ownHosts() []string {
	hosts := slices.Clone(b.options.ConsoleHosts)
	for _, p := range b.ports {
		hosts = append(hosts, p.host)
	}
	return hosts
}

// withoutRebinding keeps the web pages that a user visits from all routes of a node that the user's machine can reach.
// Programs can use any name.
func withoutRebinding(next http.Handler, own []string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if httpconn.FromInsecurePage(r) && !isEncrypted(r) {
			name, foreign := httpconn.ForeignHost(r, own)
			if foreign && (httpconn.OnLoopback(r) || !httpconn.PrivateName(name)) {
				http.Error(w, fmt.Sprintf("browsers cannot reach this node under the name %.255q: use an IP address, or add "+
					"the name with --console-host", name), http.StatusForbidden)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// isLoopback reports whether a port, which may be nil, is out of reach for other machines.
func isLoopback(port net.Listener) bool {
	if port == nil {
		return true
	}
	tcp, ok := port.Addr().(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

type httpConnKey struct{}

// rememberConns lets isEncrypted work on a server. Request.TLS is nil on a port that also accepts plain HTTP.
func rememberConns(web *http.Server) {
	earlier := web.ConnContext
	web.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		if earlier != nil {
			ctx = earlier(ctx, nc)
		}
		return context.WithValue(ctx, httpConnKey{}, nc)
	}
}

func isEncrypted(r *http.Request) bool {
	nc, _ := r.Context().Value(httpConnKey{}).(net.Conn)
	return r.TLS != nil || tlsport.IsTLS(nc)
}
