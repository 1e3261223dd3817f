package record

import "encoding/binary"

// lz4Front unpacks the front of an lz4 frame, piece by piece, for who wants one record of a batch. The library unpacks whole blocks only, and
// Go's clients put a whole batch into one. It judges nothing: where it cannot go on, Decompress has to do all, and says what is wrong.
// The zero value cannot go on.
type lz4Front struct {
	frame lz4Frame
	rest  []byte // the blocks that are not begun
	block []byte // the sequences that are left of the one that is
	base  int    // where in the output that began
}

func newLZ4Front(src []byte) lz4Front {
	frame, rest, _ := parseLZ4Frame(src)
	return lz4Front{frame: frame, rest: rest}
}

// lz4Piece is how much of a large block is unpacked at once.
const lz4Piece = 8 << 10

// more appends a piece to out, which holds the pieces before, within its capacity. It must not be called again once it was not ok.
func (f *lz4Front) more(out []byte) (_ []byte, ok bool) {
	if len(f.rest) == 0 {
		return out, false
	}
	if len(f.block) == 0 {
		block, raw, rest, err := f.frame.nextBlock(f.rest)
		if err != nil || block == nil {
			return out, false
		}
		f.rest = rest
		if raw || f.frame.chained || f.frame.blockMax == lz4BlockSize {
			n, ok := f.frame.decodeBlock(block, raw, out, out[len(out):cap(out)])
			return out[:len(out)+n], ok
		}
		f.block, f.base = block, len(out)
	}
	read, end := lz4Sequences(f.block, out[f.base:cap(out)], len(out)-f.base)
	if read > 0 {
		f.block = f.block[read:]
		return out[:f.base+end], true
	}
	last := lz4Frame{blockMax: f.frame.blockMax, chained: true} // the last sequences are a block that refers to what came before
	n, ok := last.decodeBlock(f.block, false, out[f.base:], out[len(out):cap(out)])
	f.block = nil
	return out[:len(out)+n], ok
}

// lz4Sequences unpacks whole sequences to dst from at on, until a piece is full. It stops before one that is wrong, or so near the end of either
// slice that it cannot be copied in wide steps. It returns how much of src it has read, and where the output ends.
func lz4Sequences(src, dst []byte, at int) (read, end int) {
	const long, leastMatch, wide = 15, 4, 16
	for full := at + lz4Piece; at < full && read+2*wide < len(src) && at+wide < len(dst); {
		token := int(src[read])
		s, own, match := read+1, token>>4, token&long
		if own < long {
			*(*[wide]byte)(dst[at : at+wide]) = [wide]byte(src[s : s+wide])
		} else if own, s = lz4Long(src, s); s+own+wide < len(src) && at+own < len(dst) {
			copy(dst[at:], src[s:s+own])
		} else {
			break
		}
		s += own
		back, d := int(binary.LittleEndian.Uint16(src[s:s+2])), at+own
		s += 2
		if match == long {
			match, s = lz4Long(src, s)
		}
		to := d + match + leastMatch
		if back == 0 || back > d || to+wide > len(dst) || s == len(src) {
			break
		}
		if back >= wide {
			for ; d < to; d += wide {
				*(*[wide]byte)(dst[d : d+wide]) = [wide]byte(dst[d-back : d-back+wide])
			}
		} else {
			for ; d < to; d++ { // it repeats what it writes
				dst[d] = dst[d-back]
			}
		}
		read, at = s, to
	}
	return read, at
}

// lz4Long reads a length that did not fit its four bits, and returns where it ends.
func lz4Long(src []byte, at int) (length, end int) {
	for length = 15; at < len(src); at++ {
		length += int(src[at])
		if src[at] != 255 {
			return length, at + 1
		}
	}
	return length, at
}
