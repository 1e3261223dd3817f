package record

import "encoding/binary"

// lz4Front is the front of an lz4 frame. The library can only decode whole blocks, and Go clients put a whole batch into one.
type lz4Front struct {
	frame lz4Frame
	rest  []byte // the blocks that have not been started
	block []byte // the remaining sequences of the current block
	base  int    // where the current block's output begins
}

func newLZ4Front(src []byte) lz4Front {
	frame, rest, _ := parseLZ4Frame(src)
	return lz4Front{frame: frame, rest: rest}
}

// lz4Piece is how much of a large block is unpacked at once.
const lz4Piece = 8 << 10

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

// lz4Sequences decodes whole sequences into dst from position at, until a piece is full. It stops before an invalid
// sequence, or one too near the end of either slice for wide copies. It returns the bytes read from src, and the end of
// the output.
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
			for ; d < to; d++ { // the match overlaps its own output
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
