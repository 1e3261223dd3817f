package record

import (
	"bytes"

	"github.com/klauspost/compress/zstd"
)

const (
	// zstdPieces is the compressed size from which a batch is likely to have several blocks.
	zstdPieces = 16 << 10
	// zstdFrontWindow bounds the history that the decoder keeps beside the output.
	zstdFrontWindow = 512 << 10
)

// zstdFront is a front that decompresses a block at a time.
type zstdFront struct {
	decoder *zstd.Decoder // kept for the next batch
	src     bytes.Reader
}

// start reports whether src is worth decompressing in pieces.
func (f *zstdFront) start(src []byte) bool {
	if len(src) < zstdPieces {
		return false
	}
	if f.decoder == nil {
		decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdFrontWindow))
		if err != nil {
			return false
		}
		f.decoder = decoder
	}
	f.src.Reset(src)
	return f.decoder.Reset(&f.src) == nil
}

func (f *zstdFront) more(out []byte) (_ []byte, ok bool) {
	n, _ := f.decoder.Read(out[len(out):cap(out)]) // Decompress reports any error
	return out[:len(out)+n], n > 0
}
