package wire

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

const (
	// readSize is the size of a read buffer. A smaller one would need two reads for a 16 KiB frame, which costs a
	// quarter of a Produce's CPU time.
	readSize = 64 << 10
	// leastRead is the minimum free space at the end of a buffer that is worth a read.
	leastRead = 4 << 10
	// smallRead is the size of the buffer with which an idle TLS or wrapped connection waits.
	smallRead = 512
	// spareRead is the buffer of a connection whose tenant has used up its share; see spareRoom.
	spareRead = 8 << 10

	lengthSize = 4 // of a frame's length prefix
)

// frameReader cuts a connection's bytes into frames. A frame lies in the pooled chunk it was read into;
// frames that came together share one.
//
// A frame's buffer starts at readSize and doubles as data arrives, so announcing a huge frame costs nothing. The full
// size is allocated at once if the connection has sent such a frame before, or its tenant holds a quarter of its share.
// An idle connection holds no buffer, and one that stalls within a frame holds little more than it has sent.
//
// All methods belong to the connection's reader goroutine.
type frameReader struct {
	nc     net.Conn
	raw    syscall.RawConn // of a TCP connection, else nil
	pool   *budget.Pool
	spare  *budget.Pool // for spareRoom; nil for none
	clock  readClock
	strict bool

	cur   *chunk // nil if there are no bytes
	r, w  int    // cur.b[r:w] was read and not yet taken
	least int    // minimum size of a frame, without its length prefix
	limit int    // maximum size of a frame
	most  int    // maximum size of a Produce, even while limit is lower
	grown int    // the largest frame completed so far

	need      int                   // size of the awaited frame, for tryRead
	result    readResult            // of tryRead
	resultErr error                 // set if result is readFailed
	wantBytes int                   // set if result is readNoMemory
	credit    budget.Reservation    // for the next chunk
	tryReadCB func(fd uintptr) bool // tryRead, bound once
	small     []byte                // for a connection without a descriptor
}

// readClock is the frameReader's view of its connection's time limits.
type readClock interface {
	// parking is called before waiting for more bytes. midFrame means that a frame has begun. It ensures that
	// readTimeout will be called in time.
	parking(midFrame bool)
	// mustWake reports whether parking needs to be called.
	mustWake(midFrame bool) bool
	// readTimeout is called when the deadline passed: nil means to go on waiting.
	readTimeout(midFrame bool) error
	// gotBytes is called after each read.
	gotBytes()
	// memoryWait bounds the wait for budget.
	memoryWait() (context.Context, context.CancelFunc)
	// tenant returns the tenant whose share of the pool the connection uses.
	tenant() string
}

type readResult uint8

const (
	readSome readResult = iota
	readNoMemory
	readMustPark
	readFailed
)

func newFrameReader(nc net.Conn, pool *budget.Pool, clock readClock, limit, most int, strict bool) *frameReader {
	f := &frameReader{nc: nc, pool: pool, clock: clock, least: headerSize, limit: limit, most: max(limit, most), strict: strict}
	f.raw = rawConn(nc)
	f.tryReadCB = f.tryRead
	return f
}

// rawConn gives the descriptor of a plain TCP connection. Anything that wraps one (TLS, a proxy) must be
// read and written through its own methods.
func rawConn(nc net.Conn) syscall.RawConn {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

// next returns the next frame without its length. The bytes are valid until the call after, or for as
// long as a reference to chunk is held.
func (f *frameReader) next() (frame []byte, err error) {
	for {
		need := lengthSize
		if have := f.w - f.r; have >= lengthSize {
			n := f.announced()
			ok, peek := f.allowed(n)
			if !ok {
				return nil, f.badLength(n)
			}
			need += min(n, peek)
			if have >= lengthSize+n {
				need = lengthSize + n
				frame = f.cur.b[f.r+lengthSize : f.r+need : f.r+need]
				f.r += need
				f.grown = max(f.grown, need)
				return frame, nil
			}
		}
		if err := f.fill(need); err != nil {
			return nil, err
		}
	}
}

// hasFrame reports whether next would return without reading.
func (f *frameReader) hasFrame() bool {
	have := f.w - f.r
	if have < lengthSize {
		return false
	}
	n := f.announced()
	ok, _ := f.allowed(n)
	return !ok || have >= lengthSize+n
}

// allowed validates an announced frame length. Clients that predate ApiVersions begin a connection to a partition
// leader with a Produce, which may be as large as their batches; every other first request is small. peek is how many
// bytes of the frame are needed to identify it, or to have all of it.
func (f *frameReader) allowed(n int) (ok bool, peek int) {
	switch have := f.w - f.r - lengthSize; {
	case n < f.least || n > f.most:
		return false, 0
	case n <= f.limit:
		return true, n
	case have < headerSize:
		return true, headerSize
	default:
		h := readHeader(f.cur.b[f.r+lengthSize : f.w])
		return h.key == int16(kmsg.Produce) && h.version >= 0 && h.version <= newestProduce, n
	}
}

var newestProduce = kmsg.NewPtrProduceRequest().MaxVersion()

func (f *frameReader) announced() int {
	return int(int32(binary.BigEndian.Uint32(f.cur.b[f.r:])))
}

// badLength returns an error for an invalid length, with a guess at which other protocol the bytes may be.
func (f *frameReader) badLength(n int) error {
	first := f.cur.b[f.r:f.w]
	hint := ""
	switch {
	case bytes.HasPrefix(first, []byte{0x16, 0x03}):
		hint = ": this looks like TLS"
	case bytes.HasPrefix(first, []byte("GET ")), bytes.HasPrefix(first, []byte("POST")), bytes.HasPrefix(first, []byte("HEAD")), bytes.HasPrefix(first, []byte("PUT ")):
		hint = ": this looks like HTTP"
	}
	return closing(closedBadRequest, "frame of %d bytes, want %d to %d%s", n, f.least, f.limit, hint)
}

// fill reads until it has new data. need is the known size of the frame at r, including its length prefix.
func (f *frameReader) fill(need int) error {
	f.need = need
	for {
		err := f.readOnce()
		switch {
		case err == nil:
			f.clock.gotBytes()
			return nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			if err := f.clock.readTimeout(f.w > f.r); err != nil {
				return err
			}
		default:
			return err
		}
	}
}

func (f *frameReader) readOnce() error {
	if f.raw == nil {
		return f.readPlain()
	}
	for {
		if err := f.raw.Read(f.tryReadCB); err != nil {
			return err
		}
		switch f.result {
		case readSome:
			return nil
		case readMustPark:
			f.clock.parking(f.w > f.r)
		case readNoMemory:
			if err := f.waitForMemory(); err != nil {
				return err
			}
		case readFailed:
			return f.resultErr
		}
	}
}

// park releases memory before waiting for the peer.
func (f *frameReader) park() {
	have := f.w - f.r
	switch {
	case f.cur == nil:
	case have == 0:
		f.drop()
	case len(f.cur.b) > max(leastRead, 4*have):
		if f.takeBudget(chunkSize(have)) {
			f.moveTo(have)
		}
	}
}

// readPlain reads from a connection without a descriptor. Read blocks there, so it waits with a small private buffer.
func (f *frameReader) readPlain() error {
	midFrame := f.w > f.r
	if f.clock.mustWake(midFrame) {
		f.clock.parking(midFrame)
	}
	if midFrame {
		if err := f.roomOrWait(); err != nil {
			return err
		}
		n, err := f.nc.Read(f.cur.b[f.w:])
		f.w += n
		if n >= leastRead {
			f.readArrived()
		}
		return readError(n, err)
	}
	f.drop()
	if f.small == nil {
		f.small = make([]byte, smallRead)
	}
	n, err := f.nc.Read(f.small)
	if n == 0 {
		return err
	}
	if err := f.roomOrWait(); err != nil {
		return err
	}
	f.w += copy(f.cur.b[f.w:], f.small[:n])
	return nil
}

// readArrived fills the buffer with the TLS records that have already arrived, like a single read of a plain connection.
func (f *frameReader) readArrived() {
	secured, ok := f.nc.(*tls.Conn)
	if !ok {
		return
	}
	below, ok := secured.NetConn().(interface{ Poll(on bool) })
	if !ok {
		return
	}
	below.Poll(true)
	defer below.Poll(false)
	for err := error(nil); err == nil && f.w < len(f.cur.b); { // the next read repeats any error other than the timeout
		var n int
		n, err = secured.Read(f.cur.b[f.w:])
		f.w += n
	}
}

func readError(n int, err error) error {
	if n > 0 {
		return nil // the next call repeats any error
	}
	return err
}

func (f *frameReader) roomOrWait() error {
	for !f.room() {
		if err := f.waitForMemory(); err != nil {
			return err
		}
	}
	return nil
}

// room makes space for more of the frame at r, without blocking. It returns false if the budget lacks wantBytes.
func (f *frameReader) room() bool {
	have := f.w - f.r
	goal := max(readSize, min(f.need, max(f.grown, 2*have)))
	if f.cur != nil {
		sole := f.cur.refs.Load() == 1
		if have == 0 && sole {
			f.r, f.w = 0, 0
		}
		free := len(f.cur.b) - f.w
		if free >= max(leastRead, f.need-have) || free > 0 && f.r == 0 && len(f.cur.b) >= goal {
			return true
		}
		if sole && len(f.cur.b) >= goal {
			f.r, f.w = 0, copy(f.cur.b, f.cur.b[f.r:f.w])
			return true
		}
	}
	if goal < f.need && !f.pool.Ample(f.clock.tenant(), int64(chunkSize(goal))) {
		goal = f.need // otherwise partial frames could fill the share and deadlock
	}
	if !f.takeBudget(chunkSize(goal)) {
		return f.spareRoom()
	}
	f.moveTo(goal)
	return true
}

// spareRoom is like room, but takes a small frame from the spare budget. So heartbeats and deletions do not wait behind
// their tenant's large requests.
func (f *frameReader) spareRoom() (ok bool) {
	if f.spare == nil || f.need > spareRead {
		return false
	}
	if f.cur != nil && f.r+f.need <= len(f.cur.b) && f.w < len(f.cur.b) {
		return true
	}
	f.credit, ok = f.spare.Try(f.clock.tenant(), spareRead)
	if ok {
		f.moveTo(spareRead)
	}
	return ok
}

// takeBudget reserves n bytes in credit, for moveTo to use.
func (f *frameReader) takeBudget(n int) bool {
	if f.credit.Size() >= int64(n) {
		return true
	}
	f.credit.Release()
	var ok bool
	f.credit, ok = f.pool.Try(f.clock.tenant(), int64(n))
	f.wantBytes = n
	return ok
}

// moveTo switches to a new chunk for n bytes, charged to credit, and copies the unread bytes to it.
func (f *frameReader) moveTo(n int) {
	next := newChunk(n)
	f.credit.Shrink(f.credit.Size() - int64(len(next.b)))
	next.paid, next.poison, f.credit = f.credit, f.strict, budget.Reservation{}
	w := 0
	if f.cur != nil {
		w = copy(next.b, f.cur.b[f.r:f.w])
		f.cur.release()
	}
	f.cur, f.r, f.w = next, 0, w
}

// waitForMemory waits for the memory budget that room could not get. The wait depends on other connections, so it has a
// deadline. Otherwise connections that each hold half a frame could wait for each other forever.
func (f *frameReader) waitForMemory() error {
	ctx, cancel := f.clock.memoryWait()
	defer cancel()
	f.credit.Release()
	var err error
	f.credit, err = f.pool.Wait(ctx, f.clock.tenant(), int64(f.wantBytes))
	if err != nil {
		return closing(closedNoMemory, "no memory for %d bytes of requests", f.wantBytes)
	}
	return nil
}

// drop releases the current chunk, which has no unread bytes.
func (f *frameReader) drop() {
	if f.cur != nil {
		f.cur.release()
		f.cur, f.r, f.w = nil, 0, 0
	}
}

// close releases all buffers and reservations.
func (f *frameReader) close() {
	f.drop()
	f.credit.Release()
}
