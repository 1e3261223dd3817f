package broker

import (
	"errors"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/wire/record"
)

// BenchmarkIdleSearchablePartitions reports what a node costs once each of its partitions has indexed a record and
// nothing more happens. Run it with -benchtime 1x.
func BenchmarkIdleSearchablePartitions(b *testing.B) {
	// The node is idle once it has built and closed each index, and moved each recovery point, which it does for 32
	// logs every 5 s.
	const perLog, settle, measure = 160 * time.Millisecond, 15 * time.Second, 20 * time.Second
	for _, partitions := range onceAndTenfold(100) {
		b.Run(fmt.Sprintf("partitions=%d", partitions), func(b *testing.B) {
			for range b.N {
				fillSearchable(b, benchNode(b), int32(partitions))
				time.Sleep(settle + time.Duration(partitions)*perLog)
				before := processCPU(b)
				time.Sleep(measure)
				b.ReportMetric(100*float64(processCPU(b)-before)/float64(measure), "%core")
				runtime.GC()
				var stats runtime.MemStats
				runtime.ReadMemStats(&stats)
				b.ReportMetric(float64(stats.HeapAlloc+stats.StackInuse)/(1<<20), "heap+stack-MiB")
				b.ReportMetric(float64(runtime.NumGoroutine()), "goroutines")
			}
		})
	}
}

// fillSearchable creates a searchable topic with one record in each partition.
func fillSearchable(b *testing.B, node *kgo.Broker, partitions int32) {
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "logs", NumPartitions: partitions, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "search.enable", Value: kmsg.StringPtr("true")}},
	}}
	created, err := create.RequestWith(b.Context(), node)
	if err == nil {
		err = kerr.ErrorForCode(created.Topics[0].ErrorCode)
	}
	if err != nil {
		b.Fatal(err)
	}
	builder := record.NewBuilder(record.Spec{})
	err = builder.Add(&record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(`{"level":"info","msg":"hello"}`)})
	batch, buildErr := builder.Build(nil)
	if err := errors.Join(err, buildErr); err != nil {
		b.Fatal(err)
	}
	topic := kmsg.ProduceRequestTopic{Topic: "logs", TopicID: created.Topics[0].TopicID}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	produce := kmsg.NewPtrProduceRequest()
	produce.Acks, produce.TimeoutMillis, produce.Topics = -1, 60_000, []kmsg.ProduceRequestTopic{topic}
	produced, err := produce.RequestWith(b.Context(), node)
	if err != nil {
		b.Fatal(err)
	}
	for _, p := range produced.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			b.Fatal(err)
		}
	}
}

func processCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
