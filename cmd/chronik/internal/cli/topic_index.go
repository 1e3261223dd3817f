package cli

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/parse"
)

// topicIndex is the indexing progress of a searchable topic across all nodes.
type topicIndex struct {
	Health     string       `json:"health"`
	Docs       int64        `json:"docs"`
	Rebuilding int64        `json:"rebuilding"`
	Shards     []indexShard `json:"shards"`
	// Unparsed counts the records with text that fits no format of search.parse, and UnparsedQuery finds them. It is nil without
	// that config, or if the count has failed.
	Unparsed      *int64 `json:"unparsed,omitempty"`
	UnparsedQuery string `json:"unparsed_query,omitempty"`
}

type indexShard struct {
	Partition     int32 `json:"partition"`
	Node          int32 `json:"node"`
	Active        bool  `json:"active"`
	IndexedTo     int64 `json:"indexed_to"`
	HighWatermark int64 `json:"high_watermark"`
}

// index requests the progress over HTTP. It returns nil on an error, or if the topic is not searchable.
func (c *topicDescribeCmd) index(ctx context.Context, configs []effectiveConfig) (*topicIndex, error) {
	if !slices.ContainsFunc(configs, func(c effectiveConfig) bool { return c.Name == "search.enable" && said(c.Value) == "true" }) {
		return nil, nil
	}
	var found topicIndex
	if err := c.get(ctx, c.Timeout, "/"+url.PathEscape(literalTopic(c.Name))+"/_chronik/status", &found); err != nil {
		return nil, err
	}
	for _, config := range configs {
		if config.Name != mapping.KeyParse || config.Value == nil {
			continue
		}
		if rules, err := parse.Compile(*config.Value); err == nil {
			found.UnparsedQuery = unparsedQuery(rules.Fields())
		}
	}
	if found.UnparsedQuery != "" {
		counted, err := c.search(ctx, c.Timeout, c.Name, "_count", url.Values{"q": {found.UnparsedQuery}}, struct{}{})
		if err == nil && counted.missing() == "" {
			found.Unparsed = &counted.Count
		}
	}
	return &found, nil
}

// unparsedQuery finds the records in which one of the fields has fit no format.
func unparsedQuery(fields []string) string {
	for i, name := range fields {
		if strings.ContainsFunc(name, func(r rune) bool { return !isWord(r) && r != '.' }) {
			name = strconv.Quote(name)
		}
		fields[i] = mapping.IgnoredField + ":" + name
	}
	return strings.Join(fields, " OR ")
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
	switch {
	case x.Unparsed != nil:
		line += fmt.Sprintf("\nUnparsed: %d (search for %s)", *x.Unparsed, x.UnparsedQuery)
	case x.UnparsedQuery != "":
		line += "\nUnparsed: not known yet"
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
