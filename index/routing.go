package index

import "github.com/chronik-stream/chronik/internal/murmur"

// partitionOf is where Kafka's default partitioner puts the records of a key.
func partitionOf(key []byte, partitions int) int32 {
	return murmur.Partition(murmur.Sum(key), partitions)
}
