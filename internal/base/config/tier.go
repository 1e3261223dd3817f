package config

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	remoteStorage   = "remote.storage.enable"
	copyDisable     = "remote.log.copy.disable"
	deleteOnDisable = "remote.log.delete.on.disable"

	// followsRetention in local.retention.* and followsLocal in remote.copy.lag.* mean that the next wider limit
	// applies.
	followsRetention = -2
	followsLocal     = -1
)

func tierTopicKeys() []*Key {
	return []*Key{
		key(remoteStorage, TypeBoolean, "false", "Whether closed segments are uploaded to the object store."),
		key("local.retention.ms", TypeLong, "-2",
			"How long uploaded records also stay on the local disk, in ms. -2 means the same as retention.ms.",
			atLeast(-2), from("log.local.retention.ms")),
		key("local.retention.bytes", TypeLong, "-2",
			"Maximum size of a tiered partition on the local disk, in bytes. -2 means the same as retention.bytes.",
			atLeast(-2), from("log.local.retention.bytes")),
		key(copyDisable, TypeBoolean, "false", "Whether uploads are stopped. Uploaded records stay readable."),
		key("remote.copy.lag.ms", TypeLong, "0",
			"Age at which a closed segment is uploaded, in ms. -1 means the same as local.retention.ms.",
			atLeast(-1), from("log.remote.copy.lag.ms")),
		key("remote.copy.lag.bytes", TypeLong, "-1",
			"A closed segment is uploaded once this many bytes have been written after it. -1 means the same as local.retention.bytes.",
			atLeast(-1), from("log.remote.copy.lag.bytes")),
		key(deleteOnDisable, TypeBoolean, "false",
			"Whether remote.storage.enable may be turned off, which deletes the records that are only in the object store."),
	}
}

func tierBrokerKeys() []*Key {
	return []*Key{
		key("remote.log.storage.system.enable", TypeBoolean, "true", "Whether topics can use tiered storage.",
			only("tiered storage costs nothing until a topic sets "+remoteStorage), readOnly),
		key("remote.log.manager.copy.max.bytes.per.second", TypeLong, maxLong,
			"Maximum bytes per second that a node uploads for tiered storage.", atLeast(1)),
		key("remote.log.manager.fetch.max.bytes.per.second", TypeLong, maxLong,
			"Maximum bytes per second that a node downloads from tiered storage.", atLeast(1)),
		key("remote.fetch.max.wait.ms", TypeInt, "500",
			"How long a fetch waits for a download even if the client asked for less, in ms.", atLeast(1)),
		key("remote.cache.bytes", TypeLong, "10737418240",
			"Disk space for records and index chunks that were downloaded, in bytes. At most a tenth of the disk is used.",
			atLeast(1<<20)),
		key("remote.sweep.interval.ms", TypeLong, "300000",
			"Time between deletions of expired objects of tiered storage, in ms. The controller's setting applies.",
			atLeast(100)),
	}
}

// TierConfig is a topic's tiered storage. Limits that follow other ones are resolved, and negative means no limit.
type TierConfig struct {
	Enabled, CopyDisabled bool
	DeleteOnDisable       bool
	LocalRetention        time.Duration
	LocalRetentionBytes   int64
	CopyLag               time.Duration
	CopyLagBytes          int64
}

func (r *Resolved) tier() TierConfig {
	resolve := func(unit string) (local, lag int64) {
		local, lag = r.value("local.retention."+unit).i, r.value("remote.copy.lag."+unit).i
		if local == followsRetention && slices.Contains(r.value("cleanup.policy").list, "delete") {
			local = r.value("retention." + unit).i
		}
		if lag == followsLocal {
			lag = local
		}
		return local, lag
	}
	c := TierConfig{
		Enabled: r.value(remoteStorage).b, CopyDisabled: r.value(copyDisable).b, DeleteOnDisable: r.value(deleteOnDisable).b,
	}
	local, lag := resolve("ms")
	c.LocalRetention, c.CopyLag = millis(local), millis(lag)
	c.LocalRetentionBytes, c.CopyLagBytes = resolve("bytes")
	return c
}

// Tiered reads remote.storage.enable from the overrides of a topic.
func Tiered(overrides map[string]string) bool { return isTrue(overrides[remoteStorage]) }

// DeletesTier reports whether the overrides of a topic ask for its records in the object store to be deleted.
func DeletesTier(overrides map[string]string) bool {
	return !Tiered(overrides) && isTrue(overrides[deleteOnDisable])
}

func isTrue(raw string) bool {
	v, err := parse(TypeBoolean, raw)
	return err == nil && v.b
}

// CheckTier applies Kafka's rules for tiered storage to a change of a topic's overrides, each of which is valid.
func CheckTier(old, next map[string]string, b Layers) error {
	if !Tiered(next) {
		if Tiered(old) && !DeletesTier(next) {
			return fmt.Errorf("turning %s off deletes the records that are only in the object store: confirm it with "+
				"%s=true, or keep them and stop uploads with %s=true", remoteStorage, deleteOnDisable, copyDisable)
		}
		return nil
	}
	r := ResolveTopic(next, b)
	if slices.Contains(r.value("cleanup.policy").list, "compact") {
		return fmt.Errorf("config %s: a compacted topic cannot be tiered; set cleanup.policy=delete", remoteStorage)
	}
	return errors.Join(r.checkTierLimits("ms"), r.checkTierLimits("bytes"))
}

func (r *Resolved) checkTierLimits(unit string) error {
	totalKey, localKey, lagKey := "retention."+unit, "local.retention."+unit, "remote.copy.lag."+unit
	conflict := func(key, want, other string) error {
		return &ConflictError{Key: key, Value: r.value(key).text, Other: other, OtherVal: r.value(other).text, Want: want}
	}
	total, local := r.value(totalKey).i, r.value(localKey).i
	if local == followsRetention {
		local, localKey = total, totalKey
	}
	switch {
	case total >= 0 && (local < 0 || local > total):
		return conflict(localKey, "must not exceed", totalKey)
	case r.value(copyDisable).b && local != total:
		return fmt.Errorf("%w, or be -2, while %s is true", conflict(localKey, "must equal", totalKey), copyDisable)
	case local >= 0 && r.value(lagKey).i > local:
		return conflict(lagKey, "must not exceed", localKey)
	}
	return nil
}
