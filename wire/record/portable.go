package record

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"github.com/klauspost/compress/zstd"
)

// maxZstdWindow is what every decoder of zstd has to support (RFC 8878, 3.1.1.1.2). Some refuse more.
const maxZstdWindow = 8 << 20

// portable reports whether all clients can decompress p. Some valid streams are not portable: Java rejects LZ4 blocks
// that depend on earlier ones, and many libraries read only the first of several frames. It reads only the headers of
// frames and blocks. Malformed streams count as portable, because recompressing would not help. So do gzip streams with
// several members, which the headers do not reveal.
func portable(codec Codec, p []byte) bool {
	switch codec {
	case Snappy:
		return portableSnappy(p)
	case LZ4:
		return portableLZ4(p)
	case Zstd:
		return portableZstd(p)
	}
	return true
}

// portableSnappy accepts one stream in Java's framing, or one bare block.
func portableSnappy(p []byte) bool {
	magic := []byte(xerialHeader[:xerialMagicSize])
	if !bytes.HasPrefix(p, magic) || len(p) < len(xerialHeader) {
		return true
	}
	for p = p[len(xerialHeader):]; len(p) >= 4; {
		if bytes.HasPrefix(p, magic) {
			return false
		}
		n := int64(binary.BigEndian.Uint32(p)) + 4
		if n > int64(len(p)) {
			return true
		}
		p = p[n:]
	}
	return true
}

// portableLZ4 accepts one frame of independent blocks, with a descriptor that Java accepts.
func portableLZ4(p []byte) bool {
	f, rest, ok := parseLZ4Frame(p)
	if !ok {
		return true
	}
	const reservedFlag, reservedSize = 0x02, 0x8f
	descriptor := p[4 : len(p)-len(rest)-1]
	if f.chained || p[4]&reservedFlag != 0 || p[5]&reservedSize != 0 || p[4+len(descriptor)] != lz4HeaderSum(descriptor) {
		return false
	}
	rest, err := f.eachBlock(rest, func([]byte, bool) error { return nil })
	return err != nil || len(rest) == 0
}

// lz4HeaderSum is the checksum of a frame's descriptor, of less than 16 bytes: the second byte of their xxHash-32.
func lz4HeaderSum(p []byte) byte {
	const prime1, prime2, prime3, prime4, prime5 uint32 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := prime5 + uint32(len(p))
	for ; len(p) >= 4; p = p[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(p)*prime3, 17) * prime4
	}
	for _, b := range p {
		h = bits.RotateLeft32(h+uint32(b)*prime5, 11) * prime1
	}
	h = (h ^ h>>15) * prime2
	h = (h ^ h>>13) * prime3
	return byte((h ^ h>>16) >> 8)
}

// portableZstd accepts one frame without a dictionary, whose window every decoder supports.
func portableZstd(p []byte) bool {
	var h zstd.Header
	if h.Decode(p) != nil || h.HeaderSize > len(p) {
		return true
	}
	if h.Skippable || h.DictionaryID != 0 || h.WindowSize > maxZstdWindow {
		return false
	}
	_, rest, ok := walkZstdBlocks(p[h.HeaderSize:])
	if ok && h.HasCheckSum {
		rest = rest[min(4, len(rest)):]
	}
	return !ok || len(rest) == 0
}
