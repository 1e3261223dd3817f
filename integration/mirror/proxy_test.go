package mirror

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// watch calls before for each request of a kind that contains some bytes. The proxy holds the request meanwhile.
type watch struct {
	key      kmsg.Key
	contains []byte
	before   func()
}

var watches sync.Map // its keys are *watch

// proxy stands for the network to a broker.
type proxy struct {
	roundTrip time.Duration // set it before the first connection
	bytes     atomic.Int64  // in both directions
}

// start forwards connections until the last test has ended.
func (p *proxy) start(address, upstream string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	atExit(listener.Close)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(client, upstream)
		}
	}()
	return nil
}

// forward returns when either side has closed its connection.
func (p *proxy) forward(client net.Conn, upstream string) {
	defer client.Close()
	server, err := net.Dial("tcp", upstream)
	if err != nil {
		return
	}
	defer server.Close()
	go p.respond(client, server)
	for size := make([]byte, 4); err == nil; {
		if _, err := io.ReadFull(client, size); err != nil {
			return
		}
		request := make([]byte, binary.BigEndian.Uint32(size))
		if _, err := io.ReadFull(client, request); err != nil {
			return
		}
		for key := range watches.Range {
			if w := key.(*watch); kmsg.Key(binary.BigEndian.Uint16(request)) == w.key && bytes.Contains(request, w.contains) {
				w.before()
			}
		}
		p.bytes.Add(int64(len(size) + len(request)))
		_, err = server.Write(slices.Concat(size, request))
	}
}

// respond delays each byte of the responses by the round trip, without limiting their rate.
func (p *proxy) respond(client, server net.Conn) {
	type piece struct {
		data []byte
		due  time.Time
	}
	line := make(chan piece, 1024)
	defer close(line)
	go func() {
		defer client.Close()
		for next := range line {
			time.Sleep(time.Until(next.due))
			_, _ = client.Write(next.data) // forward notices a closed connection
		}
	}()
	for buf := make([]byte, 64<<10); ; {
		n, err := server.Read(buf)
		if err != nil {
			return
		}
		p.bytes.Add(int64(n))
		line <- piece{slices.Clone(buf[:n]), time.Now().Add(p.roundTrip)}
	}
}
