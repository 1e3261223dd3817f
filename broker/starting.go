package broker

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// turnClientsAway resets the connections of Kafka clients until stop is called, so that they try their next address and
// do not wait for a node that may need minutes to start. The clients of a single node have no other address, so they are
// left waiting.
func (b *Broker) turnClientsAway() (stop func()) {
	var ports []*net.TCPListener
	var running sync.WaitGroup
	for _, p := range b.ports {
		if port, ok := p.listener.(*net.TCPListener); ok && len(b.options.Join) > 0 {
			ports = append(ports, port)
			running.Go(func() { resetAll(port) })
		}
	}
	until := func(t time.Time) {
		for _, port := range ports {
			_ = port.SetDeadline(t) // a closed listener does not accept either
		}
	}
	return sync.OnceFunc(func() {
		until(time.Now())
		running.Wait()
		until(time.Time{})
	})
}

// resetAll resets connections until the listener's deadline. After a normal close, some clients give up; see
// wire.Request.Reset.
func resetAll(port *net.TCPListener) {
	for {
		switch nc, err := port.AcceptTCP(); {
		case err == nil:
			_ = errors.Join(nc.SetLinger(0), nc.Close())
		case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed):
			return
		default: // no descriptor is left
			time.Sleep(100 * time.Millisecond)
		}
	}
}
