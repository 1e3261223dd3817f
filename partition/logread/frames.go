package logread

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/chronik-stream/chronik/internal/base/objstore"
)

// A compressed object is a series of independent zstd frames, so a download can begin at any frame, and `zstd -d` gives back the
// batches. The frames have no checksums, because the objects have their own.

// maxFrameBytes is the most original bytes in a frame, and so the window that a reader needs. It is the size of a zstd block.
const maxFrameBytes = 128 << 10

// frame describes a frame that was written once, so that it can be written again.
type frame struct {
	size int  // of the original bytes
	raw  bool // compression saves too little for the CPU time of every read
}

// The options of both pools are valid, so neither constructor fails.
var (
	encoders = sync.Pool{New: func() any {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithWindowSize(maxFrameBytes), zstd.WithEncoderCRC(false))
		return e
	}}
	decoders = sync.Pool{New: func() any {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxFrameBytes),
			zstd.WithDecoderMaxMemory(maxFrameBytes))
		return d
	}}
)

// append appends the frame with the original bytes. The same bytes always give the same frame.
func (f frame) append(dst, original []byte) []byte {
	if !f.raw {
		encoder := encoders.Get().(*zstd.Encoder)
		defer encoders.Put(encoder)
		return encoder.EncodeAll(original, dst)
	}
	header := zstd.Header{SingleSegment: true, HasFCS: true, FrameContentSize: uint64(len(original))}
	dst, _ = header.AppendTo(dst) // it never fails
	block := len(original)<<3 | 1 // the last block, and of the type Raw_Block (RFC 8878, 3.1.1.2)
	return append(append(dst, byte(block), byte(block>>8), byte(block>>16)), original...)
}

// framer writes batches as frames, and remembers those.
type framer struct {
	to      io.Writer
	frames  []frame
	pending []byte // the original bytes of the next frame
	buf     []byte
	err     error // of the first frame that did not give back its original bytes
}

func (f *framer) add(batch []byte) {
	for len(batch) > 0 {
		n := min(len(batch), maxFrameBytes-len(f.pending))
		f.pending, batch = append(f.pending, batch[:n]...), batch[n:]
		if len(f.pending) == maxFrameBytes {
			f.flush()
		}
	}
}

// flush ends the current frame, unless it is empty. It decompresses the frame again, because the local log is deleted after an upload.
func (f *framer) flush() {
	if len(f.pending) == 0 {
		return
	}
	next := frame{size: len(f.pending)}
	f.buf = next.append(f.buf[:0], f.pending)
	if len(f.buf) > next.size-next.size/8 {
		next.raw = true
		f.buf = next.append(f.buf[:0], f.pending)
	}
	_, _ = f.to.Write(f.buf) // it only hashes and counts
	decoder := decoders.Get().(*zstd.Decoder)
	defer decoders.Put(decoder)
	size := len(f.buf)
	both, err := decoder.DecodeAll(f.buf, f.buf)
	if f.err == nil && (err != nil || !bytes.Equal(both[size:], f.pending)) {
		f.err = errors.Join(errors.New("compressed batches did not decompress to the same bytes; check this machine's memory"), err)
	}
	f.frames, f.pending, f.buf = append(f.frames, next), f.pending[:0], both
}

// frameReader compresses the original bytes again, into the frames that a framer has written.
type frameReader struct {
	original io.Reader
	frames   []frame // that are left
	buf      []byte
	unread   []byte // of the current frame
}

func (r *frameReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 {
		if len(r.frames) == 0 {
			return 0, io.EOF
		}
		next := r.frames[0]
		r.frames, r.buf = r.frames[1:], append(r.buf[:0], make([]byte, next.size)...)
		if _, err := io.ReadFull(r.original, r.buf); err != nil {
			return 0, fmt.Errorf("read the log again: %w", err)
		}
		r.buf = next.append(r.buf, r.buf)
		r.unread = r.buf[next.size:]
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// Decompressor reads the original bytes of the frames in a download. It takes a fixed amount of memory, whatever the frames claim.
// The caller limits how much it reads, and verifies its own checksum.
type Decompressor struct {
	source  objstore.Source
	decoder *zstd.Decoder
}

// Decompress returns a Decompressor, which the caller releases.
func Decompress(download io.Reader) *Decompressor {
	d := &Decompressor{objstore.Source{Reader: download}, decoders.Get().(*zstd.Decoder)}
	_ = d.decoder.Reset(&d.source) // it fails only if the decoder is closed
	return d
}

// Read returns objstore.ErrCorrupt for an invalid frame, and the download's own error if that fails.
func (d *Decompressor) Read(p []byte) (int, error) {
	n, err := d.decoder.Read(p)
	switch {
	case d.source.Err != nil:
		return n, d.source.Err
	case err != nil && err != io.EOF:
		return n, fmt.Errorf("%w: %v", objstore.ErrCorrupt, err)
	}
	return n, err
}

// Release frees the decoder for other downloads.
func (d *Decompressor) Release() {
	_ = d.decoder.Reset(nil) // as above
	decoders.Put(d.decoder)
}
