package record

import (
	"encoding/binary"
	"sync"

	"github.com/pierrec/lz4/v4"
)

// The lz4 frame format, as far as Kafka uses it. This package parses frames itself, because the library rejects the
// wrong header checksums of magic 0, and cannot decode straight into the destination.
const (
	lz4Magic        = 0x184D2204
	lz4FlagVersion  = 0xC0 // must be 01
	lz4FlagChained  = 0x20 // zero: blocks refer to earlier ones
	lz4FlagBlockSum = 0x10
	lz4FlagSize     = 0x08
	lz4FlagSum      = 0x04
	lz4FlagDict     = 0x01
	lz4RawBlock     = 1 << 31 // in a block's length: stored, not compressed
	lz4Window       = 64 << 10
)

// A frame that we write begins with the magic, flags (version 1, independent blocks), the block size
// code for 64 KiB, and one byte of the xxHash-32 of these two. Brokers of magic 0 hashed the magic
// along with them (KAFKA-3160) and their clients expect it so.
const (
	lz4Prefix              = "\x04\x22\x4D\x18\x60\x40"
	lz4BlockSize           = 64 << 10
	lz4Checksum       byte = 0x82
	lz4ChecksumMagic0 byte = 0x1a
	lz4EndMark             = "\x00\x00\x00\x00"
)

type lz4Frame struct {
	blockMax int
	blockSum bool
	chained  bool
	sum      bool
}

// parseLZ4Frame reads a frame's header; the rest begins with the first block.
func parseLZ4Frame(src []byte) (f lz4Frame, rest []byte, ok bool) {
	if len(src) < 7 || binary.LittleEndian.Uint32(src) != lz4Magic {
		return f, nil, false
	}
	flags, sizeCode := src[4], src[5]>>4&7
	size := 7
	if flags&lz4FlagSize != 0 {
		size += 8
	}
	if flags&lz4FlagVersion != 0x40 || flags&lz4FlagDict != 0 || sizeCode < 4 || len(src) < size {
		return f, nil, false
	}
	return lz4Frame{
		blockMax: 1 << (8 + 2*sizeCode), // 64 KiB, 256 KiB, 1 MiB, 4 MiB
		blockSum: flags&lz4FlagBlockSum != 0,
		chained:  flags&lz4FlagChained == 0,
		sum:      flags&lz4FlagSum != 0,
	}, src[size:], true
}

// nextBlock cuts the next block off src. It returns a nil block at the end mark.
func (f lz4Frame) nextBlock(src []byte) (block []byte, raw bool, rest []byte, err error) {
	if len(src) < 4 {
		return nil, false, nil, malformed(LZ4, "frame is cut off")
	}
	n := binary.LittleEndian.Uint32(src)
	src = src[4:]
	if n == 0 {
		return nil, false, src, nil
	}
	size := int(n &^ lz4RawBlock)
	need := size
	if f.blockSum {
		need += 4
	}
	if size > f.blockMax || need > len(src) {
		return nil, false, nil, malformed(LZ4, "length of a block")
	}
	return src[:size], n&lz4RawBlock != 0, src[need:], nil
}

// eachBlock calls fn with the frame's blocks and returns what follows the frame.
func (f lz4Frame) eachBlock(src []byte, fn func(block []byte, raw bool) error) (rest []byte, err error) {
	for {
		block, raw, rest, err := f.nextBlock(src)
		if err != nil {
			return nil, err
		}
		src = rest
		if block == nil {
			break
		}
		if err := fn(block, raw); err != nil {
			return nil, err
		}
	}
	if !f.sum {
		return src, nil
	}
	if len(src) < 4 {
		return nil, malformed(LZ4, "checksum is cut off")
	}
	return src[4:], nil
}

func eachLZ4Frame(src []byte, fn func(f lz4Frame, src []byte) (rest []byte, err error)) error {
	for len(src) > 0 {
		f, rest, ok := parseLZ4Frame(src)
		if !ok {
			return malformed(LZ4, "frame header")
		}
		var err error
		src, err = fn(f, rest)
		if err != nil {
			return err
		}
	}
	return nil
}

// unlz4 decodes straight into dst. A frame does not state its decompressed size, and allocating the 4 MiB that a block
// may hold would be slow. So it measures the size first, unless dst has enough room, as a pooled buffer usually does.
func unlz4(src, dst []byte, most int) ([]byte, error) {
	if room := min(cap(dst)-len(dst), most); room > len(src) {
		if out, err := unlz4Into(src, dst, room); err == nil {
			return out, nil
		}
	}
	size, err := lz4Size(src)
	if err != nil {
		return nil, err
	}
	if size > most {
		return nil, tooLarge(LZ4, most)
	}
	return unlz4Into(src, withRoom(dst, size), size)
}

// unlz4Into appends at most room bytes to dst, which has that room.
func unlz4Into(src, dst []byte, room int) ([]byte, error) {
	end := len(dst) + room
	err := eachLZ4Frame(src, func(f lz4Frame, src []byte) ([]byte, error) {
		start := len(dst)
		return f.eachBlock(src, func(block []byte, raw bool) error {
			n, ok := f.decodeBlock(block, raw, dst[start:], dst[len(dst):end])
			dst = dst[:len(dst)+n]
			if !ok {
				return malformed(LZ4, "block")
			}
			return nil
		})
	})
	return dst, err
}

// lz4Size returns the decompressed size of the frames in src.
func lz4Size(src []byte) (size int, err error) {
	err = eachLZ4Frame(src, func(f lz4Frame, src []byte) ([]byte, error) {
		return f.eachBlock(src, func(block []byte, raw bool) error {
			n := len(block)
			if !raw {
				n = lz4BlockLength(block)
			}
			if n > f.blockMax {
				return malformed(LZ4, "length of a block")
			}
			size += n
			return nil
		})
	})
	return size, err
}

// lz4BlockLength adds up the literal and match lengths of a block. It does not detect truncation, which decoding does.
func lz4BlockLength(block []byte) (length int) {
	const short, leastMatch, offsetBytes = 15, 4, 2
	at := 0
	number := func(n int) int {
		for n >= short && at < len(block) {
			more := int(block[at])
			n += more
			at++
			if more != 255 {
				break
			}
		}
		return n
	}
	for at < len(block) {
		token := int(block[at])
		at++
		own := number(token >> 4)
		length += own
		at += own
		if at >= len(block) {
			break
		}
		at += offsetBytes
		length += number(token&short) + leastMatch
	}
	return length
}

// decodeBlock writes one block to room and returns its size there; before is the frame so far.
func (f lz4Frame) decodeBlock(block []byte, raw bool, before, room []byte) (int, bool) {
	room = room[:min(len(room), f.blockMax)]
	if raw {
		return copy(room, block), len(block) <= len(room)
	}
	var window []byte
	if f.chained {
		window = before[max(0, len(before)-lz4Window):]
	}
	if room == nil {
		room = []byte{} // the library's assembly would treat a nil slice as unlimited room
	}
	n, err := lz4.UncompressBlockWithDict(block, room, window)
	if err != nil {
		return 0, false
	}
	return n, true
}

type lz4Compressor struct {
	fast lz4.Compressor
	high lz4.CompressorHC
}

var lz4Compressors = sync.Pool{New: func() any { return new(lz4Compressor) }}

// lz4DefaultLevel is Kafka's, which stands for the fast compressor.
const lz4DefaultLevel = 9

func lz4ed(level int, src, dst []byte, checksum byte) ([]byte, error) {
	c := lz4Compressors.Get().(*lz4Compressor)
	defer lz4Compressors.Put(c)
	dst = append(append(dst, lz4Prefix...), checksum)
	for len(src) > 0 {
		chunk := src[:min(len(src), lz4BlockSize)]
		src = src[len(chunk):]
		var room []byte
		dst, room = spare(dst, 4+lz4.CompressBlockBound(len(chunk)))
		n, err := c.block(level, chunk, room[4:])
		if err != nil {
			return dst, err
		}
		size := uint32(n)
		if n == 0 || n >= len(chunk) {
			n = copy(room[4:], chunk)
			size = uint32(n) | lz4RawBlock
		}
		binary.LittleEndian.PutUint32(room, size)
		dst = dst[:len(dst)+4+n]
	}
	return append(dst, lz4EndMark...), nil
}

func (c *lz4Compressor) block(level int, src, room []byte) (int, error) {
	level = levelIn(level, 1, 17, lz4DefaultLevel)
	if level == lz4DefaultLevel {
		return c.fast.CompressBlock(src, room)
	}
	c.high.Level = lz4.Level1 << (min(level, 9) - 1)
	return c.high.CompressBlock(src, room)
}
