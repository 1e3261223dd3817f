package batches

import "github.com/chronik-stream/chronik/wire/record"

// CodecOf reads compression.type; forced is false for "producer", which keeps what was sent.
func CodecOf(compressionType string) (codec record.Codec, forced bool) {
	switch compressionType {
	case "uncompressed":
		return record.None, true
	case "gzip":
		return record.Gzip, true
	case "snappy":
		return record.Snappy, true
	case "lz4":
		return record.LZ4, true
	case "zstd":
		return record.Zstd, true
	}
	return record.None, false
}
