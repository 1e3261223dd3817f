package index

import "github.com/chronik-stream/chronik/wire/murmur"

// partitionOf returns the partition that Kafka's default partitioner chooses for a key.
func partitionOf(key []byte, partitions int) int32 {
	return murmur.Partition(murmur.Sum(key), partitions)
}
