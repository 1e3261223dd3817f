// Package murmur places keys in partitions as Kafka's default partitioner does.
package murmur

import "encoding/binary"

// Partition returns the partition for the Sum of a key.
func Partition(sum uint32, partitions int) int32 { return int32(sum&0x7fffffff) % int32(partitions) }

// Sum is MurmurHash2 of 32 bits with the seed of Kafka's clients.
func Sum(data []byte) uint32 {
	const m = 0x5bd1e995
	h := 0x9747b28c ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		k := binary.LittleEndian.Uint32(data) * m
		k = (k ^ k>>24) * m
		h = h*m ^ k
	}
	if len(data) > 0 {
		for i := len(data) - 1; i >= 0; i-- {
			h ^= uint32(data[i]) << (8 * i)
		}
		h *= m
	}
	h = (h ^ h>>13) * m
	return h ^ h>>15
}
