package record

import (
	"errors"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// zstdMaxBlock is the most that one block can yield.
const zstdMaxBlock = 128 << 10

// zstdReaders holds decoders that work in the caller's goroutine and into the destination they are
// given.
var zstdReaders = sync.Pool{New: func() any {
	d, err := zstd.NewReader(nil,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(hardMaxDecompressed),
		zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return err // only a bad option can be the cause
	}
	return d
}}

// unzstd computes a bound for the output from the frames' blocks, and then decodes into a buffer of that size. The
// buffer has room for one extra block, because the decoder checks its limit only after each block. A frame that may
// exceed the limit is also rejected if its window does, because the decoder allocates that window.
func unzstd(src, dst []byte, most int) ([]byte, error) {
	bound, slack, err := zstdBound(src)
	if err != nil {
		return nil, err
	}
	dst = withRoom(dst, min(bound, most)+slack)
	pooled := zstdReaders.Get()
	d, ok := pooled.(*zstd.Decoder)
	if !ok {
		return nil, pooled.(error)
	}
	defer zstdReaders.Put(d)
	for left := most; len(src) > 0; {
		f, _ := nextZstdFrame(src) // cannot fail, because zstdBound checked it
		src = src[f.size:]
		before := len(dst)
		dst, err = f.decode(d, dst, left, slack)
		if err != nil {
			return nil, err
		}
		left -= len(dst) - before
	}
	return dst, nil
}

// zstdFrame describes a frame, according to its headers.
type zstdFrame struct {
	raw   []byte
	size  int // of raw
	bound int // maximum decompressed size, from its header and its blocks
	slack int // room for one block beyond the limit
}

func (f zstdFrame) decode(d *zstd.Decoder, dst []byte, most, slack int) ([]byte, error) {
	clipped := f.bound > most
	if clipped {
		if most == 0 {
			return nil, tooLarge(Zstd, most)
		}
		if err := d.ResetWithOptions(nil, zstd.WithDecoderMaxMemory(uint64(most))); err != nil {
			return nil, err
		}
		defer d.ResetWithOptions(nil, zstd.WithDecoderMaxMemory(hardMaxDecompressed))
	}
	at := len(dst)
	room := min(f.bound, most) + slack
	out, err := d.DecodeAll(f.raw, dst[at:at:at+room])
	switch {
	case clipped && limitReached(err, len(out), most):
		return nil, tooLarge(Zstd, most)
	case err != nil:
		return nil, malformed(Zstd, err)
	case len(out) > room:
		return nil, malformed(Zstd, "more output than its blocks can yield")
	}
	return dst[:at+len(out)], nil
}

// limitReached reports whether the decoder stopped after n bytes because of the limit. The decoder has no specific error
// for that, so any error within one block of the limit counts.
func limitReached(err error, n, most int) bool {
	return n > most-zstdMaxBlock && err != nil || n > most ||
		errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zstd.ErrWindowSizeExceeded)
}

// zstdBound returns the maximum decompressed size of the frames in src. It reads their block headers, because streams
// such as Java's do not state their size, and a stated size may be false.
func zstdBound(src []byte) (bound, slack int, err error) {
	for len(src) > 0 {
		f, err := nextZstdFrame(src)
		if err != nil {
			return 0, 0, err
		}
		src = src[f.size:]
		bound += f.bound
		slack = max(slack, f.slack)
	}
	return bound, slack, nil
}

func nextZstdFrame(src []byte) (zstdFrame, error) {
	var h zstd.Header
	if err := h.Decode(src); err != nil {
		return zstdFrame{}, malformed(Zstd, err)
	}
	if h.Skippable {
		size := h.HeaderSize + int(h.SkippableSize)
		if size > len(src) {
			return zstdFrame{}, malformed(Zstd, "skippable frame is cut off")
		}
		return zstdFrame{raw: src[:size], size: size}, nil
	}
	if h.HeaderSize > len(src) {
		return zstdFrame{}, malformed(Zstd, "frame header is cut off")
	}
	blocks, rest, ok := walkZstdBlocks(src[h.HeaderSize:])
	if !ok || h.HasCheckSum && len(rest) < 4 {
		return zstdFrame{}, malformed(Zstd, "frame is cut off")
	}
	if h.HasCheckSum {
		rest = rest[4:]
	}
	f := zstdFrame{size: len(src) - len(rest), bound: blocks, slack: min(zstdMaxBlock, blocks)}
	f.raw = src[:f.size]
	if h.HasFCS && h.FrameContentSize < uint64(blocks) {
		f.bound = int(h.FrameContentSize)
	}
	return f, nil
}

// walkZstdBlocks returns what the blocks at the front of src yield at most.
func walkZstdBlocks(src []byte) (bound int, rest []byte, ok bool) {
	for last := false; !last; {
		if len(src) < 3 {
			return 0, nil, false
		}
		h := int(src[0]) | int(src[1])<<8 | int(src[2])<<16
		last = h&1 != 0
		stored, yields := h>>3, h>>3
		switch h >> 1 & 3 {
		case 1: // one byte, repeated
			stored = 1
		case 2: // compressed
			yields = zstdMaxBlock
		}
		src = src[3:]
		if stored > len(src) || yields > zstdMaxBlock {
			return 0, nil, false
		}
		src = src[stored:]
		bound += yields
	}
	return bound, src, true
}

// zstdWriters holds a pool for each of the library's speeds, which are fewer than zstd's levels.
var zstdWriters [zstd.SpeedBestCompression + 1]sync.Pool

// zstdDefaultLevel is Kafka's.
const zstdDefaultLevel = 3

func zstded(level int, src, dst []byte) ([]byte, error) {
	if level == 0 || level > 22 {
		level = zstdDefaultLevel
	}
	speed := min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression) // the one above takes up to 40 times as long
	e, _ := zstdWriters[speed].Get().(*zstd.Encoder)
	if e == nil {
		var err error
		e, err = zstd.NewWriter(nil,
			zstd.WithEncoderConcurrency(1),
			zstd.WithEncoderLevel(speed),
			zstd.WithLowerEncoderMem(true),
			zstd.WithEncoderCRC(false), // the batch has a checksum; Kafka's Java client writes none either
			zstd.WithZeroFrames(true))
		if err != nil {
			return dst, err
		}
	}
	defer zstdWriters[speed].Put(e)
	return e.EncodeAll(src, dst), nil
}
