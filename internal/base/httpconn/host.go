package httpconn

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// In DNS rebinding, a web page has its own name resolve to this node. The browser then treats the node as the page's
// origin, and only the Host header shows the difference.

// ForeignHost returns the name in the Host header, unless it is an IP address, localhost, or one of own.
func ForeignHost(r *http.Request, own []string) (name string, foreign bool) {
	name = r.Host
	if host, _, err := net.SplitHostPort(name); err == nil {
		name = host
	}
	name = strings.ToLower(strings.Trim(name, "[]."))
	_, notIP := netip.ParseAddr(name)
	listed := slices.ContainsFunc(own, func(known string) bool { return strings.EqualFold(known, name) })
	return name, notIP != nil && name != "localhost" && !listed
}

// OnLoopback reports whether a request came to a loopback address.
func OnLoopback(r *http.Request) bool {
	local := r.Context().Value(http.LocalAddrContextKey)
	if wrapped, ok := local.(localAddr); ok {
		local = wrapped.Addr
	}
	tcp, ok := local.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// privateZones cannot be registered in the public DNS. svc is the short form of a Kubernetes service.
var privateZones = []string{".internal", ".local", ".localdomain", ".lan", ".home.arpa", ".svc"}

// PrivateName reports whether only the local network can resolve a name. A page from there can reach whatever that
// network can, so it gains nothing by rebinding, except on loopback.
func PrivateName(name string) bool {
	return !strings.Contains(name, ".") ||
		slices.ContainsFunc(privateZones, func(zone string) bool { return strings.HasSuffix(name, zone) })
}

// FromInsecurePage reports whether a browser has sent a request to an origin without TLS. A script can neither remove
// Accept-Language and Origin nor add Sec-Fetch-Mode, which browsers send only to secure origins and Node.js sends always.
func FromInsecurePage(r *http.Request) bool {
	browser := len(r.Header.Values("Accept-Language")) > 0 || r.Header.Get("Origin") == "http://"+r.Host
	return browser && r.Header.Get("Sec-Fetch-Mode") == ""
}
