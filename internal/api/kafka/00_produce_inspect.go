package kafka

import (
	"errors"
	"math"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/wire/record"
)

// Kafka decompresses every batch to validate it, which is most of its produce path. A client that writes headers or offset
// deltas wrongly does so from its first batches on. So Chronik decompresses the first batches of each connection, and all
// batches of a connection that has sent a wrong one.
const (
	// trustedAt is the wire.Session.BatchTrust at which a connection's batch headers are trusted.
	trustedAt = 64
	// A valid batch earns trustPerBatch. One with a single record earns only 1, because it cannot have wrong offset
	// deltas.
	trustPerBatch = 16
	neverTrusted  = math.MinInt
	// maxHeaderSkew is how far the largest timestamp of a trusted header may be from the clock.
	maxHeaderSkew = time.Hour
)

// validate is API.validate for a client's records.
func (op *produceOp) validate(records []byte, cfg *config.TopicConfig) (record.Validated, error) {
	now, trust := op.api.now(), &op.r.Session.BatchTrust
	rules := produceRules(cfg, now)
	b, _, err := record.Next(records)
	if err != nil || b.Codec() == record.None {
		return op.api.validate(op.r, records, op.r.Version, rules)
	}
	rules.Inspect = *trust < trustedAt || isSkewed(b, cfg, now)
	valid, err := op.api.validate(op.r, records, op.r.Version, rules)
	switch {
	case !rules.Inspect:
	case errors.Is(err, record.ErrTooLarge), errors.Is(err, errNoMemoryToOpen): // no reason to reject a plausible batch
		rules.Inspect = false
		return op.api.validate(op.r, records, op.r.Version, rules)
	case valid.Repaired, errors.Is(err, record.ErrInvalid):
		*trust = neverTrusted
	case err == nil && valid.Count > 1:
		*trust += trustPerBatch
	case err == nil:
		*trust++
	}
	return valid, err
}

// isSkewed reports whether a header's largest timestamp is so far from the clock that an error in it would affect
// retention. If a header passes but is wrong, its records are still kept for half of retention.ms.
func isSkewed(b record.Batch, cfg *config.TopicConfig, now time.Time) bool {
	skew := maxHeaderSkew
	if cfg.Retention >= 0 {
		skew = min(skew, cfg.Retention/2)
	}
	return !cfg.LogAppendTime && now.Sub(time.UnixMilli(b.MaxTimestamp())).Abs() > skew
}
