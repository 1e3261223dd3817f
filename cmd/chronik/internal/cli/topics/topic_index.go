package topics

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// topicIndex is the indexing progress of a searchable topic across all nodes.
type topicIndex struct {
	Health     string       `json:"health"`
	Docs       int64        `json:"docs"`
	Rebuilding int64        `json:"rebuilding"`
	Shards     []indexShard `json:"shards"`
	// Unparsed has the fields that search.parse and search.time.field name. It is nil without them, or if they cannot be counted.
	Unparsed []unparsedField `json:"unparsed,omitempty"`
	parses   bool
}

type indexShard struct {
	Partition     int32 `json:"partition"`
	Node          int32 `json:"node"`
	Active        bool  `json:"active"`
	IndexedTo     int64 `json:"indexed_to"`
	HighWatermark int64 `json:"high_watermark"`
}

// index requests the progress over HTTP. It returns nil on an error, or if the topic is not searchable.
func (c *topicDescribeCmd) index(ctx context.Context, configs []client.EffectiveConfig) (*topicIndex, error) {
	if !slices.ContainsFunc(configs, func(c client.EffectiveConfig) bool {
		return c.Name == "search.enable" && client.StringOf(c.Value) == "true"
	}) {
		return nil, nil
	}
	var found topicIndex
	if err := c.Get(ctx, c.Timeout, "/"+url.PathEscape(client.LiteralTopic(c.Name))+"/_chronik/status", &found); err != nil {
		return nil, err
	}
	fields := parsedFields(configs)
	found.parses = len(fields) > 0
	if found.parses {
		found.Unparsed = c.countUnparsed(ctx, fields)
	}
	return &found, nil
}

// line formats the progress. An error does not fail the command, because the other data came from the Kafka port.
func (x *topicIndex) line(err error) string {
	switch {
	case err != nil:
		return fmt.Sprintf("on; its state is not known: %v", err)
	case x == nil:
		return "off"
	}
	line := fmt.Sprintf("%s, %d records, %d not found yet", x.Health, x.Docs, x.behind())
	if x.Rebuilding > 0 {
		line += fmt.Sprintf(", %d to index again", x.Rebuilding)
	}
	if x.parses && x.Unparsed == nil {
		line += "\nUnparsed: not known yet"
	}
	for _, f := range x.Unparsed {
		line += "\nUnparsed: " + client.Escape(f.line(), "")
	}
	return line
}

// behind returns how many records are not searchable yet, using the most advanced index of each partition.
func (x *topicIndex) behind() (records int64) {
	least := map[int32]int64{}
	for _, s := range x.Shards {
		lag := max(0, s.HighWatermark-s.IndexedTo)
		if known, ok := least[s.Partition]; !ok || lag < known {
			least[s.Partition] = lag
		}
	}
	for _, lag := range least {
		records += lag
	}
	return records
}
