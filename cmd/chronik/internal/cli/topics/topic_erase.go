package topics

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/search"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/recordjson"
	"github.com/chronik-stream/chronik/internal/service/backup"
	"github.com/chronik-stream/chronik/wire/serde"
)

const (
	// eraseSlack is what the promise of docs/operate/deleting.md adds for the commit journal and for periodic work.
	eraseSlack = 2 * time.Hour
	// longestHold is the longest that a node holds back expiry after a long stop or a jump of its clock.
	longestHold = 24 * time.Hour
	// maxVersions bounds the search for the earlier encodings of a key that has a schema.
	maxVersions = 1000
)

type topicEraseCmd struct {
	client.Flags
	client.BothPorts
	client.ConfirmFlags
	Name string `arg:"" complete:"topic" help:"Name of the topic. It must be compacted and searchable, and have max.compaction.lag.ms."`
	Key  string `arg:"" help:"Key to erase. Write a key that has a schema as consume --decode prints it."`
	Hex  bool   `help:"The key is given in hexadecimal digits." env:"-"`
}

func (c *topicEraseCmd) Question() string { return "Erase a key from topic " + c.Name }

// Erasure is the result. Its times are those by which the values are gone.
type Erasure struct {
	Topic      string    `json:"topic"`
	Partitions []int32   `json:"partitions"` // that got a tombstone
	Nodes      time.Time `json:"gone_from_nodes"`
	Key        time.Time `json:"key_gone_from_nodes"`
	Backups    time.Time `json:"gone_from_backups,omitzero"` // zero if that is not known
}

func (c *topicEraseCmd) Run(a *client.App) error {
	values, _ := (&search.GetCmd{Key: c.Key, Hex: c.Hex}).Values(a) // only --before can be wrong
	cl, err := c.Connect(a, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := c.awaitStable(a, cl); err != nil {
		return err
	}
	found, err := search.LookUp(a.Ctx, &c.Flags, c.Name, values)
	if err != nil {
		return err
	}
	a.WarnAll(found.Warnings)
	if found.MaxCompactionLag == nil {
		return fmt.Errorf("a tombstone would not remove the values of topic %s within a known time. It needs cleanup.policy=compact "+
			"and a lag, for example `chronik topic alter %[1]s --set max.compaction.lag.ms=604800000`, and the brokers need "+
			"log.cleaner.enable=true. In a topic that is not compacted, only retention and `chronik topic delete-records` remove records. "+
			"For a mirror topic, erase the key at its source", c.Name)
	}
	var partitions []int32
	if found.Partition != nil {
		partitions = append(partitions, *found.Partition)
	}
	for _, other := range found.AlsoIn {
		partitions = append(partitions, other.Partition)
	}
	if err := c.checkIndexed(a, cl, partitions); err != nil {
		return err
	}
	if len(partitions) == 0 {
		return fmt.Errorf("no record of topic %s has this key, so nothing was written", c.Name)
	}
	slices.Sort(partitions)
	e := Erasure{Topic: c.Name, Partitions: []int32{}}
	for _, p := range partitions {
		written, err := c.erase(a, cl, values, p)
		if err != nil {
			return fmt.Errorf("partition %d: %w\nRepeat the command to finish", p, err)
		}
		if written {
			e.Partitions = append(e.Partitions, p)
		}
	}
	after := func(from time.Time, millis int64) time.Time { // in seconds, because a Duration could overflow
		return time.Unix(from.Unix()+millis/1000+1, 0).UTC()
	}
	lag := *found.MaxCompactionLag
	e.Nodes = after(after(time.Now().Add(eraseSlack+c.hold(a)), lag), lag)
	e.Key = after(e.Nodes, min(found.DeleteRetention, 100*365*24*time.Hour.Milliseconds()))
	if delay, known := c.backupDelay(a); known {
		e.Backups = after(e.Nodes, delay)
	}
	return c.print(a, e)
}

// hold is how much later compaction may begin on some node. A user who may not ask the cluster gets the later date.
func (c *topicEraseCmd) hold(a *client.App) time.Duration {
	state, err := c.HTTPFlags.Cluster(a.Ctx, c.Timeout)
	if err != nil {
		return longestHold
	}
	if !state.ExpiryHeld {
		return 0
	}
	a.Note("warning", "the dates include one more day, because a node holds back expiry after a long stop or a jump of its clock")
	return longestHold
}

// checkIndexed fails if the key may be in records that the index leaves out, as after search.start=latest. That does not matter
// in the partitions where it was found, because their tombstones also remove older values.
func (c *topicEraseCmd) checkIndexed(a *client.App, cl *kgo.Client, found []int32) error {
	ctx, cancel := context.WithTimeout(a.Ctx, c.Timeout)
	defer cancel()
	var index struct {
		Shards []struct {
			Partition int32
			From      int64
		}
	}
	if err := c.Get(ctx, c.Timeout, "/"+url.PathEscape(client.LiteralTopic(c.Name))+"/_chronik/status", &index); err != nil {
		return err
	}
	starts, err := client.ListAll(ctx, kadm.NewClient(cl).ListStartOffsets, c.Name)
	if err != nil {
		return client.TopicError(c.Name, err)
	}
	whole := map[int32]bool{}
	for _, s := range index.Shards {
		whole[s.Partition] = whole[s.Partition] || s.From <= starts[c.Name][s.Partition].Offset
	}
	for _, p := range slices.Sorted(maps.Keys(whole)) {
		if !whole[p] && !slices.Contains(found, p) {
			return fmt.Errorf("the index leaves out the oldest records of partition %d, so nothing was written. To index them, "+
				"set search.enable=false, and then search.enable=true with search.start=earliest. Repeat the command afterward", p)
		}
	}
	return nil
}

// awaitStable waits until no open transaction hides a record that is in the topic now. A lookup would miss such a record,
// and its value would get no tombstone.
func (c *topicEraseCmd) awaitStable(a *client.App, cl *kgo.Client) error {
	ctx, cancel := context.WithTimeout(a.Ctx, c.Timeout)
	defer cancel()
	admin := kadm.NewClient(cl)
	ends, err := client.ListAll(ctx, admin.ListEndOffsets, c.Name)
	if err != nil {
		return client.TopicError(c.Name, err)
	}
	for held := []int32(nil); ; {
		stable, err := client.ListAll(ctx, admin.ListCommittedOffsets, c.Name)
		if ctx.Err() != nil && len(held) > 0 {
			return fmt.Errorf("an open transaction hides the newest records of partition %d, so nothing was written. Repeat the "+
				"command when it has ended; `chronik txn list` shows it", slices.Min(held))
		} else if err != nil {
			return client.TopicError(c.Name, err)
		}
		held = nil
		ends.Each(func(end kadm.ListedOffset) {
			if stable[c.Name][end.Partition].Offset < end.Offset {
				held = append(held, end.Partition)
			}
		})
		if len(held) == 0 {
			return nil
		}
		_ = deadline.Sleep(ctx, 100*time.Millisecond) // the next request ends with ctx
	}
}

// erase writes a tombstone for each form in which the partition has a value of the key. A key with a schema has one form
// for each schema id that its producers have used, and compaction compares bytes.
func (c *topicEraseCmd) erase(a *client.App, cl *kgo.Client, values url.Values, partition int32) (written bool, _ error) {
	values.Set("partition", fmt.Sprint(partition))
	values.Del("before")
	var seen [][]byte
	for range maxVersions {
		found, err := search.LookUp(a.Ctx, &c.Flags, c.Name, values)
		if err != nil || found.Partition == nil {
			return written, err
		}
		stored, err := c.storedKey(a, cl, partition, found.Offset)
		if err != nil {
			return written, err
		}
		if c.Hex && !strings.EqualFold(hex.EncodeToString(stored), values.Get("key_hex")) {
			return written, fmt.Errorf("the key %x decodes to the same text, and may be another one. If the topic's keys have a schema, "+
				"give the key without --hex; otherwise set search.key.raw=true", stored)
		}
		if !c.Hex && strings.Contains(found.Undecoded, "key: "+serde.Uncertain) {
			return written, fmt.Errorf("the key %x has this text, but may be another one (%s). "+
				"Give the bytes of your key with --hex, or register the schema in that subject if it is right", stored, found.Undecoded)
		}
		if found.Deleted == nil && !slices.ContainsFunc(seen, func(key []byte) bool { return bytes.Equal(key, stored) }) {
			ctx, cancel := context.WithTimeout(a.Ctx, c.Timeout)
			err := cl.ProduceSync(ctx, &kgo.Record{Topic: c.Name, Partition: partition, Key: stored}).FirstErr()
			cancel()
			if err != nil {
				return written, fmt.Errorf("write the tombstone: %w", err)
			}
			written = true
		}
		if decoded, _, _ := recordjson.DecodePair(found.Key, nil, found.Base64); bytes.Equal(decoded, stored) {
			return written, nil
		}
		seen = append(seen, stored)
		values.Set("before", found.Timestamp.UTC().Format(search.MillisLayout))
	}
	return written, fmt.Errorf("the key has over %d records: wait for compaction", maxVersions)
}

// storedKey returns the key of a record as its producer wrote it.
func (c *topicEraseCmd) storedKey(a *client.App, cl *kgo.Client, partition int32, offset int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(a.Ctx, c.Timeout)
	defer cancel()
	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{c.Name: {partition: kgo.NewOffset().At(offset)}})
	defer cl.RemoveConsumePartitions(map[string][]int32{c.Name: {partition}})
	for {
		fetched := cl.PollRecords(ctx, 1)
		if err := fetched.Err(); err != nil {
			return nil, fmt.Errorf("read offset %d: %w", offset, err)
		}
		for _, r := range fetched.Records() {
			if r.Offset != offset {
				return nil, errors.New("compaction has just removed the record")
			}
			return r.Key, nil
		}
	}
}

// backupDelay is how much longer backups keep a value, in ms. It is known only if backups are scheduled, succeed and all
// expire. Otherwise the command warns of what is in the way.
func (c *topicEraseCmd) backupDelay(a *client.App) (millis int64, known bool) {
	var s backup.Status
	if err := c.Get(a.Ctx, c.Timeout, "/v1/backups", &s); err != nil {
		a.WarnAll([]string{fmt.Sprint("cannot check when backups expire, which takes a super user of the cluster: ", err)})
		return 0, false
	}
	obstacles := slices.Concat(s.Problems, s.Warnings)
	if s.StoreError != "" {
		obstacles = append(obstacles, "the node cannot list its object store: "+s.StoreError)
	}
	if s.Versioned {
		obstacles = append(obstacles, "the bucket has versioning, so it keeps the backups that expire until a lifecycle rule removes noncurrent versions")
	}
	ended := slices.DeleteFunc(s.Runs, func(r backup.Run) bool { return r.State == backup.Waiting || r.State == backup.Running })
	if n := len(ended); n > 0 && ended[n-1].State != backup.Complete {
		obstacles = append(obstacles, "the newest complete backup stays until another succeeds, and the last one is "+client.DescribeRun(ended[n-1]))
	}
	a.WarnAll(obstacles)
	return s.IntervalMS + s.RetentionMS, s.IntervalMS > 0 && len(obstacles) == 0
}

func (c *topicEraseCmd) print(a *client.App, e Erasure) error {
	if a.JSON {
		return a.PrintJSON(e)
	}
	did := "The key already has its tombstones."
	if len(e.Partitions) > 0 {
		did = "Wrote tombstones to " + client.Counted(len(e.Partitions), "partition") + "."
	}
	backups := "No date is known for backups. They keep the values until they expire, and the newest never does: make one after that time."
	if !e.Backups.IsZero() {
		backups = "They will be gone from the backups by " + e.Backups.Format(time.RFC3339) + "."
	}
	_, err := fmt.Fprintf(a.Stdout, "%s\nIts values will be gone from all running nodes by %s, and the key by %s.\n%s\n",
		did, e.Nodes.Format(time.RFC3339), e.Key.Format(time.RFC3339), backups)
	return err
}
