package parity

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	answerDeadline = 30 * time.Second
	largestAnswer  = 64 << 20
)

// peer is one of the two brokers, with one connection to it.
type peer struct {
	name   string
	addr   string
	user   string // authenticates each connection, with the password "right"; "": none
	ranges map[int16]versions
	format *kmsg.RequestFormatter
	conn   net.Conn // nil after a close; the next request opens a new one
	asked  int32
	ids    map[string][16]byte // of the topics that create made
}

type versions struct{ min, max int16 }

// settings are those of both brokers: groups form at once, and topics are created only on request.
var settings = []string{"--set", "auto.create.topics.enable=false", "--set", "group.initial.rebalance.delay.ms=0"}

// startPeer runs a broker that takes the command line of chronik until the test ends.
func startPeer(t *testing.T, name, binary string, flags []string) *peer {
	t.Helper()
	dir := t.TempDir()
	spec := fleet.Spec{
		Program: []string{binary}, DataDir: filepath.Join(dir, "data"),
		Flags: slices.Concat([]string{"--node-id", "1"}, settings, flags),
	}
	process, err := spec.Start(t.Context(), filepath.Join(dir, name+".log"))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	t.Cleanup(func() {
		if err := process.Kill(); err != nil {
			t.Error(err)
		}
	})
	p := &peer{name: name, addr: spec.Kafka, ids: map[string][16]byte{}, format: kmsg.NewRequestFormatter(kmsg.FormatterClientID("parity"))}
	t.Cleanup(p.hangUp)
	if err := p.learnVersions(); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return p
}

// id returns the id of a topic that create made, or an unused id.
func (p *peer) id(topic string) [16]byte {
	if id, ok := p.ids[topic]; ok {
		return id
	}
	return [16]byte{1, 2, 3}
}

func (p *peer) learnVersions() error {
	req := kmsg.NewPtrApiVersionsRequest()
	resp, err := p.ask(req)
	if err != nil {
		return err
	}
	answer := resp.(*kmsg.ApiVersionsResponse)
	p.ranges = map[int16]versions{}
	for _, api := range answer.ApiKeys {
		p.ranges[api.ApiKey] = versions{api.MinVersion, api.MaxVersion}
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

// Outcomes other than a response.
var (
	errHungUp = errors.New("closes the connection")
	errSilent = errors.New("says nothing")
)

// ask sends a request and waits for the response.
func (p *peer) ask(req kmsg.Request) (kmsg.Response, error) { return p.exchange(req, p.frame(req)) }

// frame encodes the next request.
func (p *peer) frame(req kmsg.Request) []byte {
	p.asked++
	return p.format.AppendRequest(nil, req, p.asked)
}

// exchange sends the frame that was encoded from req, and waits for the response.
func (p *peer) exchange(req kmsg.Request, frame []byte) (kmsg.Response, error) {
	if p.conn == nil {
		conn, err := net.DialTimeout("tcp", p.addr, answerDeadline)
		if err != nil {
			return nil, err
		}
		p.conn = conn
		if p.user != "" {
			if err := p.logIn(); err != nil {
				return nil, err
			}
		}
	}
	body, err := p.send(frame)
	if err != nil {
		p.hangUp()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, errSilent
		}
		return nil, errHungUp
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if resp.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		if len(body) == 0 || body[0] != 0 {
			return nil, errors.New("an answer whose header has tags")
		}
		body = body[1:]
	}
	return resp, resp.ReadFrom(body)
}

func (p *peer) send(frame []byte) ([]byte, error) {
	if err := p.conn.SetDeadline(time.Now().Add(answerDeadline)); err != nil {
		return nil, err
	}
	if _, err := p.conn.Write(frame); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(p.conn, size[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(size[:])
	if length < 4 || length > largestAnswer {
		return nil, fmt.Errorf("an answer of %d bytes", length)
	}
	answer := make([]byte, length)
	if _, err := io.ReadFull(p.conn, answer); err != nil {
		return nil, err
	}
	if got := int32(binary.BigEndian.Uint32(answer)); got != p.asked {
		return nil, fmt.Errorf("correlation id %d, want %d", got, p.asked)
	}
	return answer[4:], nil
}

func (p *peer) hangUp() {
	if p.conn != nil {
		_ = p.conn.Close() // the broker may have closed it already
		p.conn = nil
	}
}
