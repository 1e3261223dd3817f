package serve

import (
	"context"
	"net"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/broker"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// listenerFlag is a value of --listener: NAME=HOST:PORT, followed by options such as tls=required.
type listenerFlag struct {
	address string
	broker.Listener
}

// parseListener reads one value of --listener. A listener that other machines can reach requires authentication by default.
func parseListener(text string) (l listenerFlag, err error) {
	bad := func(format string, args ...any) (listenerFlag, error) {
		return l, cmdline.WrongUse("--listener %q: "+format, append([]any{text}, args...)...)
	}
	words := strings.Fields(text)
	if len(words) == 0 {
		return bad("want NAME=HOST:PORT, and perhaps advertise=HOST:PORT tls=required auth=required")
	}
	name, address, _ := strings.Cut(words[0], "=")
	if _, _, err := net.SplitHostPort(address); err != nil {
		return bad("it begins with NAME=HOST:PORT, such as PUBLIC=0.0.0.0:9094")
	}
	l.Name, l.address = name, address
	security, mechanisms := &l.Security, ""
	values := map[string]*string{
		"tls": &security.KafkaTLS, "auth": &security.KafkaAuth, "client-cert": &security.ClientCert,
		"cert": &security.CertFile, "key": &security.KeyFile, "client-ca": &security.ClientCAFile,
		"mechanisms": &mechanisms, "tenant": &l.Tenant, "tenant-domain": &l.TenantDomain,
	}
	var seen []string
	for _, word := range words[1:] {
		key, value, found := strings.Cut(word, "=")
		to := values[key]
		switch {
		case !found || value == "" || to == nil && key != "advertise":
			return bad("%q is not one of advertise=, tls=, auth=, client-cert=, cert=, key=, client-ca=, mechanisms=, tenant=, tenant-domain=", word)
		case slices.Contains(seen, key):
			return bad("%s= is there twice", key)
		case to != nil:
			*to = value
		default:
			l.AdvertiseHost, l.AdvertisePort, err = splitAdvertised(value)
			if err != nil {
				return bad("advertise: %w", err)
			}
		}
		seen = append(seen, key)
	}
	if mechanisms != "" {
		l.Mechanisms = strings.Split(strings.ToUpper(mechanisms), ",")
	}
	if host, _, _ := net.SplitHostPort(address); security.KafkaAuth == "" && !isLoopback(host) {
		security.KafkaAuth = "required"
	}
	return l, nil
}

// openListeners opens the ports of --listener.
func (c *Command) openListeners(ctx context.Context, o *broker.Options) (opened []net.Listener, err error) {
	for _, text := range c.Listener {
		l, err := parseListener(text)
		if err != nil {
			return opened, err
		}
		l.Port, err = listen(ctx, o.Logger, "--listener "+l.Name, l.address, l.Security.KafkaAuth == "required")
		if err != nil {
			return opened, err
		}
		opened = append(opened, l.Port)
		if tcp := l.Port.Addr().(*net.TCPAddr); l.AdvertiseHost == "" && c.AdvertiseFile == "" && tcp.IP.IsUnspecified() {
			return opened, cmdline.WrongUse("--listener %q: %s is a wildcard address: set advertise=HOST:PORT to the one that clients should use", text, l.address)
		}
		o.Listeners = append(o.Listeners, l.Listener)
	}
	return opened, nil
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
