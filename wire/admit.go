package wire

import "net"

// localConnections is how many connections to a Unix socket are accepted beyond all limits, so that an operator can
// reach an overloaded node.
const localConnections = 16

// admitLocked returns the limit that forbids another connection, if any. Otherwise it counts c for its address. It may
// then return a connection that c replaces, which the caller must close.
func (s *Server) admitLocked(c *conn) (refused string, replaced *conn) {
	_, local := c.session.LocalAddr.(*net.UnixAddr)
	switch {
	case s.stopped:
		return "shutdown", nil
	case local && s.perIP[c.ip] < localConnections:
		return "", nil
	case len(s.conns) >= s.o.MaxConnections():
		return "max_connections", nil
	case s.perIP[c.ip] >= s.o.MaxConnectionsPerIP():
		return "max_connections_per_ip", nil
	}
	held := s.descriptors[c.ip]
	if held == nil {
		r, _ := s.o.Connections.Reserve(c.ip, 0)
		held = &r
	}
	if held.Grow(1) == nil {
		s.descriptors[c.ip] = held
		return "", nil
	}
	// Connections that never authenticate must not block clients that would. c takes over the descriptor of the replaced
	// connection; see releaseLocked.
	replaced = s.oldestGuestLocked(c.ip)
	if replaced == nil {
		return "max_connections", nil
	}
	delete(s.guests, replaced)
	return "", replaced
}

// oldestGuestLocked returns the oldest connection from ip that has yet to authenticate, or nil.
func (s *Server) oldestGuestLocked(ip string) (oldest *conn) {
	for g := range s.guests {
		if g.ip == ip && (oldest == nil || g.id < oldest.id) {
			oldest = g
		}
	}
	return oldest
}

// releaseLocked returns the descriptors that an address holds beyond its remaining connections.
func (s *Server) releaseLocked(ip string) {
	if held := s.descriptors[ip]; held != nil {
		held.Shrink(held.Size() - int64(s.perIP[ip]))
		if held.Size() == 0 {
			delete(s.descriptors, ip)
		}
	}
}
