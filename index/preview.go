package index

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/index/parse"
)

// maxPreviewed bounds the records of a preview. previewByteCost covers a record's fields, which may be eight times its size.
const maxPreviewed, previewByteCost = 500, 32

// Preview is what some rules would make of the hits of a search.
type Preview struct {
	mapping.ParseRules
	Current mapping.ParseRules // of the topic
	Records []PreviewedRecord
}

// PreviewedRecord is one hit of a Preview.
type PreviewedRecord struct {
	dsl.ID
	mapping.Preview
}

// Preview searches one topic, and parses the hits. It changes nothing. If rules is nil, it suggests some. The errors are those
// of Search.
func (s *Searcher) Preview(ctx context.Context, r Request, rules *mapping.ParseRules) (*Preview, error) {
	t, err := s.topic(ctx, r.Who, r.Topics[0])
	if err != nil {
		return nil, err
	}
	r.Topics = []string{`"` + t.Name + `"`}
	r.lookup = &Lookup{Whole: true, Source: dsl.Source{Disabled: true}}
	found, err := s.Search(ctx, r)
	if err != nil {
		return nil, err
	}
	if len(found.Hits) > maxPreviewed {
		return nil, dsl.Errorf(dsl.IllegalArgument, "a preview may have %d records at most", maxPreviewed)
	}
	began := time.Now()
	defer func() { s.o.Quota.Spend(t.Tenant, time.Since(began)) }()
	ctx, cancel := context.WithTimeout(ctx, found.Search.Timeout)
	defer cancel()
	if rules == nil {
		rules = suggestedRules(t.Config, found.Hits)
	}
	config, err := t.Config.WithRules(*rules)
	if err != nil {
		return nil, dsl.Errorf(dsl.IllegalArgument, "%v", err)
	}
	m, p := mapping.NewMapping(config), &Preview{ParseRules: config.ParseRules, Current: t.Config.ParseRules}
	for _, h := range found.Hits {
		if ctx.Err() != nil {
			return nil, dsl.Errorf(dsl.IllegalArgument, "parsing these records takes too long: preview fewer, or simplify the pattern")
		}
		if err := r.Memory.Add(previewByteCost * int64(len(h.Value))); err != nil {
			return nil, message.Breaker(err)
		}
		p.Records = append(p.Records, PreviewedRecord{h.Position(), m.Preview(&mapping.Record{Value: h.Value, Timestamp: h.Timestamp})})
	}
	return p, nil
}

func suggestedRules(config mapping.Config, hits []Hit) *mapping.ParseRules {
	var samples []parse.Sample
	for _, h := range hits {
		if h.Value != nil {
			samples = append(samples, parse.Sample{Value: h.Value, Timestamp: h.Timestamp})
		}
	}
	return new(config.Suggest(samples))
}
