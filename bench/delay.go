package main

import (
	"errors"
	"net"
	"sync"
	"time"
)

// chunksAhead bounds the buffer of one delayed direction. A chunk is 64 KiB, and this is more than a millisecond's
// traffic.
const chunksAhead = 256

// delayProxy is a proxy that delays the traffic to one broker, as if it were far away.
type delayProxy struct {
	listener net.Listener
	target   string
	delay    time.Duration // each way

	work sync.WaitGroup
	mu   sync.Mutex // guards the field below
	open []net.Conn // nil once the proxy is closed
}

func newDelayProxy(target string, delay time.Duration) (*delayProxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	d := &delayProxy{listener: listener, target: target, delay: delay, open: []net.Conn{}}
	d.work.Go(d.accept)
	return d, nil
}

func (d *delayProxy) accept() {
	for {
		in, err := d.listener.Accept()
		if err != nil {
			return // the proxy was closed
		}
		out, err := net.Dial("tcp", d.target)
		if err != nil {
			_ = in.Close() // like a refused connection; the dialer will retry
			continue
		}
		d.mu.Lock()
		if d.open != nil {
			d.open = append(d.open, in, out)
			d.work.Go(func() { d.carry(in, out) })
			d.work.Go(func() { d.carry(out, in) })
		} else {
			_, _ = in.Close(), out.Close()
		}
		d.mu.Unlock()
	}
}

// carry forwards one direction of a connection, and closes the connection when that ends.
func (d *delayProxy) carry(from, to net.Conn) {
	type chunk struct {
		due   time.Time
		bytes []byte
	}
	late := make(chan chunk, chunksAhead)
	d.work.Go(func() {
		defer to.Close()
		var err error
		for c := range late { // drain it, or the loop below could block
			if err != nil {
				continue
			}
			time.Sleep(time.Until(c.due))
			_, err = to.Write(c.bytes)
			if err != nil {
				_ = from.Close()
			}
		}
	})
	defer close(late)
	for {
		buf := make([]byte, 64<<10)
		n, err := from.Read(buf)
		if n > 0 {
			late <- chunk{time.Now().Add(d.delay), buf[:n]}
		}
		if err != nil {
			return
		}
	}
}

// Close closes the proxy and all its connections.
func (d *delayProxy) Close() error {
	err := d.listener.Close()
	d.mu.Lock()
	open := d.open
	d.open = nil
	d.mu.Unlock()
	for _, c := range open {
		if e := c.Close(); !errors.Is(e, net.ErrClosed) {
			err = errors.Join(err, e)
		}
	}
	d.work.Wait()
	return err
}
