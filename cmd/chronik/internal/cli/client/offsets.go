package client

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// OffsetOf returns the listed offset of a partition, or -1 if it is unknown.
func OffsetOf(listed kadm.ListedOffsets, topic string, partition int32) int64 {
	o, ok := listed.Lookup(topic, partition)
	if !ok || o.Err != nil {
		return -1
	}
	return o.Offset
}

// OffsetLister is a method of kadm.Client that lists offsets.
type OffsetLister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// OffsetsAfter lists the first offsets at or after a time, and the end offset where there is none.
func OffsetsAfter(adm *kadm.Client, at time.Time) OffsetLister {
	return func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return adm.ListOffsetsAfterMilli(ctx, at.UnixMilli(), topics...)
	}
}

// ListAll lists an offset of each partition of a topic, or returns the first error. It waits for a new leader to learn its end
// offset, which franz-go does not.
func ListAll(ctx context.Context, list OffsetLister, topic string) (kadm.ListedOffsets, error) {
	for {
		listed, err := list(ctx, topic)
		if err == nil {
			err = listed.Error()
		}
		moving := errors.Is(err, kerr.OffsetNotAvailable) || errors.Is(err, kerr.NotLeaderForPartition)
		if !moving || deadline.Sleep(ctx, PollPause) != nil {
			return listed, err
		}
	}
}
