// Package wire carries Kafka's protocol between sockets and handlers: framing, headers and the connection loop. The
// caller supplies a Registry of handlers.
//
// Invariants of a connection:
//
//   - Requests are handled one at a time in arrival order. Responses are sent in that order, whenever and on whichever
//     goroutine they are produced.
//   - A response has its request's correlation id, and the header version of its API and version.
//   - A client's memory use is bounded: nothing is allocated for bytes that have not arrived, requests and bytes in
//     flight are limited per connection and per server, and every wait for the client has a deadline.
//   - One connection cannot stop the others: it gets a response, or it alone is closed.
package wire

import (
	"net"
	"time"
)

// Session holds what is known about the peer. It is immutable once a request carries it, so any goroutine may read it.
// Handlers change it for later requests with Request.UpdateSession.
type Session struct {
	Principal string // "" until authenticated
	Tenant    string // "" is the default tenant
	Listener  string // Options.Listener of the server that accepted the connection
	ClientID  string // of the first request; Request.ClientID has the current one

	// From ApiVersions v3+, or "" if the client did not send them.
	ClientSoftwareName, ClientSoftwareVersion string

	// Terms restrict how the client may authenticate. Options.Secure sets them for the handlers.
	Terms any
	// Login is the state of authentication. It belongs to the SASL handlers.
	Login any
	// Expires is when the authentication expires. After that, only reauthentication is served. The zero value means
	// that it is valid for the life of the connection.
	Expires time.Time

	// Ended reports whether the authentication has since been revoked. It is called before each request, and from any
	// goroutine by handlers that have waited. nil means that it is never revoked.
	Ended func() bool
	// PeerEnded is the part of Ended that is about what Options.Secure established. A later authentication must include it.
	PeerEnded func() bool

	// Rights caches the client's permissions. It belongs to the handlers that authorize requests.
	Rights any
	// Limits holds the client's quotas. It belongs to the handlers that enforce them.
	Limits any
	// MaxThrottle limits how long a throttled connection is left unread. Zero means no limit.
	MaxThrottle time.Duration
	// BatchTrust counts the compressed batches that passed validation. It belongs to the handler of Produce.
	BatchTrust int

	RemoteAddr, LocalAddr net.Addr
	Encrypted             bool   // Options.Secure has set up TLS
	ConnID                uint64 // unique in the process
}
