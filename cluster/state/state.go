// Package state reads and changes the object store's state in the metadata, except for the heads of tiered storage, and other
// state that only nodes use. Each subject is a raftmeta.BackupResource, which clients cannot see, and which release 0.3 stores but ignores.
package state

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

const proposalWait = 30 * time.Second

// Metadata is the part of raftmeta.Node that reads and changes the state.
type Metadata interface {
	Image() *raftmeta.Image
	Propose(context.Context, raftmeta.Command) (raftmeta.Result, error)
}

// Backups names the resource with the state of backups.
const Backups = ""

// KeyLosses, in Backups, changes whenever objects are found to be lost. Older backups may refer to them.
const KeyLosses = "losses"

// KeyVerified, in Backups, is the time at which the last verification of the store ended.
const KeyVerified = "verify.finished"

// Of returns the keys of a resource. The map is shared.
func Of(img *raftmeta.Image, name string) map[string]string {
	return img.Config(raftmeta.BackupResource, name)
}

// Change applies ops to a resource. It returns raftmeta.ErrConfigChanged if an Expect does not hold.
func Change(ctx context.Context, meta Metadata, name string, ops ...raftmeta.ConfigOp) error {
	return propose(ctx, meta, name, raftmeta.ConfigChange{Ops: ops})
}

// Remove deletes a resource.
func Remove(ctx context.Context, meta Metadata, name string) error {
	return propose(ctx, meta, name, raftmeta.ConfigChange{Replace: true})
}

func propose(ctx context.Context, meta Metadata, name string, change raftmeta.ConfigChange) error {
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	_, err := meta.Propose(ctx, &raftmeta.SetConfig{Type: raftmeta.BackupResource, Name: name, Change: change})
	return err
}

// Set gives a key a value. An empty value deletes the key.
func Set(key, value string) raftmeta.ConfigOp {
	if value == "" {
		return raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: key}
	}
	return raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: key, Value: value}
}

// Expect makes a change conditional on the value of a key.
func Expect(key, value string) raftmeta.ConfigOp {
	return raftmeta.ConfigOp{Kind: raftmeta.ConfigExpect, Key: key, Value: value}
}

// Doubt names the resource that exists while the controller does not find the tiered objects in its store. The store may
// have been emptied, so replicas keep their segments.
const Doubt = "doubt"

// InDoubt reports whether that resource exists.
func InDoubt(img *raftmeta.Image) bool { return len(Of(img, Doubt)) > 0 }

// SetDoubt creates or removes it.
func SetDoubt(ctx context.Context, meta Metadata, doubt bool) error {
	switch {
	case doubt == InDoubt(meta.Image()):
		return nil
	case doubt:
		return Change(ctx, meta, Doubt, Set("store", "wrong"))
	}
	return Remove(ctx, meta, Doubt)
}

// The resources about one topic are named KIND/TOPICID, or KIND/TOPICID/PARTITION.
const (
	lossKind    = "lost/"
	restoreKind = "restore/"
)

// TopicOf returns the topic whose replicas have to act on a resource.
func TopicOf(name string) (id uuid.ID, ok bool) {
	if !strings.HasPrefix(name, lossKind) && !strings.HasPrefix(name, restoreKind) {
		return id, false
	}
	id, err := uuid.Parse(strings.Split(name, "/")[1])
	return id, err == nil
}

func namesOf(img *raftmeta.Image, kind string) (names []string) {
	for _, name := range img.ConfigNames("", raftmeta.BackupResource) {
		if strings.HasPrefix(name, kind) {
			names = append(names, name)
		}
	}
	return names
}

// Loss describes the tiered objects of a partition that are known to be missing or corrupt. The local log keeps what it
// has of their records until the leader has uploaded them again.
type Loss struct {
	Topic     uuid.ID  `json:"topic"`
	Partition int32    `json:"partition"`
	Objects   int      `json:"objects"`
	From      int64    `json:"from"` // the objects lie within [From, Next)
	Next      int64    `json:"next"`
	Names     []string `json:"names"`  // of the first ones. A listing does not show that an object is corrupt
	Reason    string   `json:"reason"` // what is wrong with the first one
}

const keyLoss = "loss"

func lossName(topic uuid.ID, partition int32) string {
	return fmt.Sprintf("%s%s/%d", lossKind, topic, partition)
}

// EncodedLoss is empty if the partition has no Loss, and changes with it.
func EncodedLoss(img *raftmeta.Image, topic uuid.ID, partition int32) string {
	return Of(img, lossName(topic, partition))[keyLoss]
}

// DecodeLoss returns the zero value for the empty text.
func DecodeLoss(encoded string) (l Loss) {
	if encoded != "" {
		_ = json.Unmarshal([]byte(encoded), &l) // ReplaceLoss wrote it, and the metadata has checksums
	}
	return l
}

// Losses returns the losses of all partitions.
func Losses(img *raftmeta.Image) (all []Loss) {
	for _, name := range namesOf(img, lossKind) {
		all = append(all, DecodeLoss(Of(img, name)[keyLoss]))
	}
	return all
}

// ReplaceLoss stores next, or removes the entry if next has no objects. It fails if the entry no longer equals old.
func ReplaceLoss(ctx context.Context, meta Metadata, old string, next Loss) error {
	var encoded []byte
	if next.Objects > 0 {
		encoded, _ = json.Marshal(next) // it has only numbers and strings
	}
	if string(encoded) == old {
		return nil
	}
	if next.Objects > 0 {
		if err := NoteLoss(ctx, meta); err != nil {
			return err
		}
	}
	return Change(ctx, meta, lossName(next.Topic, next.Partition), Expect(keyLoss, old), Set(keyLoss, string(encoded)))
}

// NoteLoss changes KeyLosses.
func NoteLoss(ctx context.Context, meta Metadata) error {
	return Change(ctx, meta, Backups, Set(KeyLosses, strconv.FormatUint(meta.Image().Index(), 10)))
}

// RestoreName names the resource that exists while a topic is being restored.
func RestoreName(topic uuid.ID) string { return restoreKind + topic.String() }

// StartKey is the key, in that resource, of the offset at which the empty log of a partition begins.
func StartKey(partition int32) string { return "start." + strconv.Itoa(int(partition)) }

// Restores returns the topics that have such a resource. They may have been deleted.
func Restores(img *raftmeta.Image) (topics []uuid.ID) {
	for _, name := range namesOf(img, restoreKind) {
		if id, ok := TopicOf(name); ok {
			topics = append(topics, id)
		}
	}
	return topics
}

// IsRestoring reports whether a topic is being restored.
func IsRestoring(img *raftmeta.Image, topic uuid.ID) bool {
	return len(Of(img, RestoreName(topic))) > 0
}

// RestoreStart returns the value of StartKey.
func RestoreStart(img *raftmeta.Image, topic uuid.ID, partition int32) int64 {
	start, _ := strconv.ParseInt(Of(img, RestoreName(topic))[StartKey(partition)], 10, 64) // 0 if there is none
	return start
}
