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

// Session is what is known of the peer. A Session does not change once a request carries it, so that
// goroutines may read it at any time; handlers change it for later requests with
// Request.UpdateSession.
type Session struct {
	Principal string // "" until authenticated
	Tenant    string // "" is the default tenant
	Listener  string // Options.Listener of the server that accepted the connection
	ClientID  string // of the first request; Request.ClientID has the current one

	// From ApiVersions v3+, "" if the client did not say.
	ClientSoftwareName, ClientSoftwareVersion string

	// Terms are those on which the client may log in, as Options.Secure has set them for the handlers.
	Terms any
	// Login is how far a login is. It belongs to the handlers that log in.
	Login any
	// Expires is until when the login counts. From then on only another one is served. The zero value: it counts as long as the connection.
	Expires time.Time

	// Ended tells whether the login has ended since, for another reason. It is asked before each request, and
	// from any goroutine by handlers that have waited. nil: it never does.
	Ended func() bool

	// Rights is what the client was found to be allowed. It belongs to the handlers that judge.
	Rights any
	// Limits is what the client is held to. It belongs to the handlers that count.
	Limits any
	// MaxThrottle is the longest time for which the connection may be left unread because of that. The zero value: as long as it takes.
	MaxThrottle time.Duration
	// BatchTrust counts the compressed batches that were found to be right. It belongs to the handler of Produce.
	BatchTrust int

	RemoteAddr, LocalAddr net.Addr
	Encrypted             bool   // Options.Secure has made it so
	ConnID                uint64 // unique in the process
}
