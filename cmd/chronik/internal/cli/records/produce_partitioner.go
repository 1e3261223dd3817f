package records

import "github.com/twmb/franz-go/pkg/kgo"

// sourcePartitioner keeps the records of one partition together and in order: a record goes to the partition that it
// came from, modulo the number of partitions. Records without one are partitioned by key.
type sourcePartitioner struct {
	kgo.TopicPartitioner
	warn func(text string)
}

func (p sourcePartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return sourcePartitioner{kgo.StickyKeyPartitioner(nil).ForTopic(topic), p.warn}
}

func (sourcePartitioner) RequiresConsistency(*kgo.Record) bool { return true }

func (p sourcePartitioner) Partition(r *kgo.Record, partitions int) int {
	if r.Partition < 0 {
		return p.TopicPartitioner.Partition(r, partitions)
	}
	kept := int(r.Partition) % partitions
	if r.Key != nil && kept != p.TopicPartitioner.Partition(r, partitions) {
		p.warn("The records were placed by their partition numbers, but Java's producer would put some of their keys into other partitions. " +
			`If the two topics have different numbers of partitions, remove the field "partition" and copy them again.`)
	}
	return kept
}
