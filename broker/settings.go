package broker

import (
	"maps"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// staticConfig is what was set at start by name, and what flags decide, under the names that Kafka's
// tools look for.
func (b *Broker) staticConfig() map[string]string {
	id := strconv.Itoa(int(b.nodeID))
	static := map[string]string{
		"node.id": id, "broker.id": id, "log.dir": b.logDirPath, "log.dirs": b.logDirPath,
	}
	if b.options.Rack != "" {
		static["broker.rack"] = b.options.Rack
	}
	maps.Copy(static, b.options.Config)
	maps.Copy(static, describeListeners(b.ports)) // last: a protocol map can be set by name, and only the flags count
	return static
}

// operatorElects tells whether the controller leaves a topic's partitions alone after a crash that may have cost all
// their replicas records.
func (b *Broker) operatorElects(t *raftmeta.Topic) bool {
	return b.settings.Topic(t).UncleanRecovery == config.RecoveryNone
}

// Compaction keeps its map of keys in a fixed part of the process's memory. A smaller map takes more passes.
const (
	dedupePart     = 16
	maxDedupeBytes = 128 << 20
)

// dirOptions configures the log directory, before the metadata is known. All but the cleaner's interval cannot be altered while the
// broker runs.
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
		ClockAhead:         b.clockLead,
		IndexBytes:         b.budget.IndexBytes,
	}
}

// producersPart is the part of the memory for the state of idempotent producers.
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

// groupConfig is what the group coordinator acts on.
func (b *Broker) groupConfig() groups.Config {
	c := b.settings.Broker()
	return groups.Config{
		MinSessionTimeout: c.GroupMinSessionTimeout, MaxSessionTimeout: c.GroupMaxSessionTimeout,
		InitialRebalanceDelay: c.GroupInitialRebalanceDelay, MaxSize: c.GroupMaxSize,
		OffsetsRetention: c.OffsetsRetention, OffsetsRetentionCheckInterval: c.OffsetsRetentionCheckInterval,
		OffsetMetadataMaxBytes: c.OffsetMetadataMaxBytes, Consumer: c.ConsumerGroup,
	}
}
