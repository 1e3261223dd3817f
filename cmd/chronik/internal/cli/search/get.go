package search

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/recordjson"
)

type GetCmd struct {
	client.Flags
	client.HTTPOnly
	Topic     string `arg:"" complete:"topic" help:"Topic to read. It must be searchable."`
	Key       string `arg:"" help:"Key to look up. Write a key that has a schema as consume --decode prints it."`
	Hex       bool   `help:"The key is given in hexadecimal digits." env:"-"`
	Partition *int32 `short:"p" help:"Look only in this partition." env:"-" placeholder:"N"`
	Before    string `help:"Print the latest record before this time, such as 2026-01-31T12:00:00Z or -1h." env:"-" placeholder:"TIME"`
}

// Help returns the text that --help prints in addition to the flags.
func (*GetCmd) Help() string {
	return `Prints the value of the latest committed record with the key. Exits with 1 if there is none, or if it is a tombstone.
Like a read_committed consumer, it sees no record that follows an open transaction in its partition.

  chronik get users u1
  chronik get users u1 --before -1h --json

Each lookup costs a search, so use it for support and debugging, not as a key-value store.`
}

// KeyLookup is the response of GET /v1/topics/{topic}/record. Partition is nil if no partition has the key.
type KeyLookup struct {
	recordjson.Record
	Deleted *bool `json:"deleted"` // nil if the latest record has a value
	AlsoIn  []struct {
		Partition int32 `json:"partition"`
		Deleted   bool  `json:"deleted"`
	} `json:"also_in"`
	Warnings         []string `json:"warnings"`
	MayBeCompacted   bool     `json:"may_be_compacted"`
	Undecoded        string   `json:"undecoded"`
	MaxCompactionLag *int64   `json:"max_compaction_lag_ms"` // nil unless the topic is compacted and has one
	DeleteRetention  int64    `json:"delete_retention_ms"`

	raw json.RawMessage
}

// LookUp asks for the latest record with a key. A tombstone or a missing key is not an error.
func LookUp(ctx context.Context, f *client.Flags, topic string, values url.Values) (*KeyLookup, error) {
	var found KeyLookup
	err := f.Send(ctx, f.Timeout, http.MethodGet, "/v1/topics/"+url.PathEscape(topic)+"/record?"+values.Encode(), nil, &found.raw)
	if refused, ok := errors.AsType[*client.RejectedError](err); ok && refused.Status == http.StatusNotFound &&
		json.Unmarshal(refused.Body, &found) == nil && found.Deleted != nil {
		found.raw = refused.Body
		return &found, nil
	}
	if err != nil {
		return nil, err
	}
	return &found, json.Unmarshal(found.raw, &found)
}

func (c *GetCmd) Run(a *client.App) error {
	values, err := c.Values(a)
	if err != nil {
		return err
	}
	found, err := LookUp(a.Ctx, &c.Flags, c.Topic, values)
	if err != nil {
		return err
	}
	found.warn(a)
	switch {
	case a.JSON:
		err = json.NewEncoder(a.Stdout).Encode(found.raw)
	case found.Deleted == nil:
		_, value, failed := recordjson.DecodePair(found.Key, found.Value, found.Base64)
		_, err = a.Stdout.Write(append(value, '\n'))
		err = errors.Join(failed, err)
	}
	switch {
	case err != nil || found.Deleted == nil:
		return err
	case *found.Deleted:
		return fmt.Errorf("the key was deleted by a tombstone at offset %d of partition %d", found.Offset, *found.Partition)
	}
	return fmt.Errorf("no record of topic %s has this key", c.Topic)
}

func (c *GetCmd) Values(a *client.App) (url.Values, error) {
	values := url.Values{"key": {c.Key}}
	if c.Hex {
		values = url.Values{"key_hex": {strings.TrimPrefix(c.Key, "0x")}}
	}
	if c.Partition != nil {
		values.Set("partition", fmt.Sprint(*c.Partition))
	}
	if c.Before != "" {
		span, err := client.ReadTime(c.Before, time.Now())
		if err != nil {
			return nil, cmdline.WrongUse("--before %w", err)
		}
		a.Note("--before", span.Note(span.Begin))
		values.Set("before", span.Begin.UTC().Format(MillisLayout))
	}
	return values, nil
}

func (l *KeyLookup) warn(a *client.App) {
	a.WarnAll(l.Warnings)
	for _, other := range l.AlsoIn {
		a.Caution("Partition %d also has this key, with an earlier timestamp. Add --partition %[1]d to see it.", other.Partition)
	}
	if l.MayBeCompacted {
		a.Caution("The topic is compacted, so the record that was current at that time may have been removed.")
	}
	if l.Undecoded != "" {
		verdict := client.DecodingVerdict(l.Undecoded)
		a.Caution("%s%s: %s", strings.ToUpper(verdict[:1]), verdict[1:], l.Undecoded)
	}
}
