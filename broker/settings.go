package broker

import (
	"maps"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// staticConfig returns the configs from --set and those that flags imply, under the names that Kafka's tools expect.
func (b *Broker) staticConfig() map[string]string {
	id := strconv.Itoa(int(b.nodeID))
	static := map[string]string{
		"node.id": id, "broker.id": id, "log.dir": b.logDirPath, "log.dirs": b.logDirPath,
	}
	if b.options.Rack != "" {
		static["broker.rack"] = b.options.Rack
	}
	maps.Copy(static, b.options.Config)
	for _, name := range b.options.Unset {
		delete(static, name)
	}
	maps.Copy(static, describeListeners(b.ports)) // last, so that the flags override a protocol map from --set
	return static
}

// operatorElects reports whether the controller waits for an operator to elect a leader after a crash that may have lost
// records on all replicas of a partition.
func (b *Broker) operatorElects(t *raftmeta.Topic) bool {
	return b.settings.Topic(t).UncleanRecovery == config.RecoveryNone
}

// Compaction keeps its map of keys in a fixed part of the process's memory. A smaller map takes more passes.
const (
	dedupePart     = 16
	maxDedupeBytes = 128 << 20
)

// dirOptions configures the log directory before the metadata is loaded. Only the cleaner's interval can change while
// the broker runs.
func (b *Broker) dirOptions() log.DirOptions {
	c := b.settings.Broker()
	return log.DirOptions{
		Path: b.logDirPath, Witness: b.options.DataDir, FS: b.options.FS, Now: b.now, Logger: b.logger, Registerer: b.options.Registry, BootID: b.options.bootID,
		CheckpointInterval: c.CheckpointInterval, RetentionCheckInterval: c.RetentionCheckInterval,
		CleanerInterval:     func() time.Duration { return b.settings.Broker().CleanerBackoff },
		ScrubBytesPerSecond: float64(c.ScrubBytesPerSecond), JournalBytes: c.JournalBytes,
		MaxOpenFiles: b.files.segments, MaxUsedFiles: b.files.used,
		ProducerMemory:     b.budget.NewPool("producer_state_bytes", b.budget.Process.ScalableBytes()/producersPart),
		Segments:           b.budget.NewPool("segments", b.maxSegments()),
		CleanerDedupeBytes: min(maxDedupeBytes, b.budget.Process.MemoryBytes/dedupePart),
		PromisedBytes:      b.budget.PromisedDisk,
		Ballast:            b.budget.Ballast,
		ClockAhead:         b.clockLead,
		IndexBytes:         b.budget.IndexBytes,
	}
}

// producersPart limits the state of idempotent producers to this fraction of the memory (one in producersPart).
const producersPart = 24

// maxSegments allows closed segments a twelfth of the memory, and about half of the inodes of an ext4 file system.
func (b *Broker) maxSegments() int64 {
	const memoryPerSegment, diskPerSegment, fewest = 2 << 10, 128 << 10, 2048
	most := b.budget.Process.ScalableBytes() / 12 / memoryPerSegment
	if usage, err := b.options.FS.Usage(b.options.DataDir); err == nil {
		most = min(most, usage.Total/diskPerSegment)
	}
	return max(most, fewest)
}

// groupConfig returns the configuration of the group coordinator.
func (b *Broker) groupConfig() groups.Config {
	c := b.settings.Broker()
	return groups.Config{
		MinSessionTimeout: c.GroupMinSessionTimeout, MaxSessionTimeout: c.GroupMaxSessionTimeout,
		InitialRebalanceDelay: c.GroupInitialRebalanceDelay, MaxSize: c.GroupMaxSize,
		OffsetsRetention: c.OffsetsRetention, OffsetsRetentionCheckInterval: c.OffsetsRetentionCheckInterval,
		OffsetMetadataMaxBytes: c.OffsetMetadataMaxBytes, Consumer: c.ConsumerGroup, Share: c.ShareGroup,
	}
}
