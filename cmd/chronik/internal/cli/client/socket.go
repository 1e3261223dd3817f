package client

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/internal/base/localsocket"
)

// socketSeed is the placeholder address of the node that owns the socket.
const socketSeed = "admin.sock:1"

func isSocket(address string) bool {
	return !strings.Contains(address, "://") && strings.HasSuffix(address, broker.LocalSocket)
}

// LocalSocket returns the path of admin.sock, if that is the address.
func (f *Flags) LocalSocket() (path string, ok bool) {
	if len(f.BootstrapServer) != 1 {
		return "", false
	}
	return f.BootstrapServer[0], isSocket(f.BootstrapServer[0])
}

// dialSocket reaches every broker of the cluster through the socket of one.
func dialSocket(path string) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		if address == socketSeed {
			return localsocket.Dial(ctx, path)
		}
		return localsocket.DialThrough(ctx, path, address)
	})
}

// useSocket sends the HTTP requests to admin.sock, too.
func (f *Flags) useSocket() {
	path, _ := f.LocalSocket()
	f.HTTP = "http://localhost"
	f.client = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return localsocket.Dial(ctx, path) },
	}}
	if f.Tenant != "" {
		f.credentials = func() (string, string, error) { return f.Tenant + localUser, "any", nil }
	}
}
