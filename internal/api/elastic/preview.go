package elastic

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// newestRecords is the search of a preview that names none.
const newestRecords = `{"size":100,"sort":[{"_timestamp":"desc"},{"_offset":"desc"}],"track_total_hits":false}`

// parsePreview is the response of _chronik/parse.
type parsePreview struct {
	shownRules
	Current shownRules        `json:"current"`
	Records []previewedRecord `json:"records"`
}

type shownRules struct {
	Parse     string `json:"parse"`
	TimeField string `json:"time_field"`
	TimeZone  string `json:"time_zone"`
}

type previewedRecord struct {
	Partition int32           `json:"partition"`
	Offset    int64           `json:"offset"`
	Value     string          `json:"value"`
	Fields    json.RawMessage `json:"fields,omitempty"`
	Fits      bool            `json:"fits"`               // some step has fit, and Unparsed is empty
	Unparsed  []string        `json:"unparsed,omitempty"` // the fields whose text fits no step
	Time      string          `json:"time,omitempty"`     // of the time field, if that can be read
	Local     bool            `json:"local,omitempty"`    // that field names no time zone
}

// previewParse shows what values of search.parse and search.time.field would make of some records. Without either, it suggests
// both.
func (h *handler) previewParse(ctx context.Context, q *request) (reply, error) {
	var asked struct {
		Parse     *string         `json:"parse"`
		TimeField string          `json:"time_field"`
		TimeZone  string          `json:"time_zone"`
		Search    json.RawMessage `json:"search"`
	}
	in := json.NewDecoder(bytes.NewReader(q.body))
	in.DisallowUnknownFields()
	if err := in.Decode(&asked); err != nil && len(q.body) > 0 {
		return reply{}, dsl.Errorf(dsl.ParsingException, `the body must be like {"parse": "_value:combined", "time_field": "time", "search": {"size": 20}}: %s`, err)
	}
	if err := h.resolveTopic(ctx, q); err != nil {
		return reply{}, err
	}
	var rules *mapping.ParseRules
	if asked.Parse != nil || asked.TimeField != "" {
		rules = &mapping.ParseRules{Parse: *cmp.Or(asked.Parse, new("")), TimeField: asked.TimeField, TimeZone: asked.TimeZone}
	}
	if asked.Search == nil {
		asked.Search = []byte(newestRecords)
	}
	raw := dsl.Raw{Form: dsl.SearchForm, Values: q.values, Body: asked.Search}
	found, err := h.Searcher.Preview(ctx, index.Request{Who: q.who, Topics: q.topics, Raw: raw, Memory: q.memory, Now: q.now}, rules)
	if err != nil {
		return reply{}, err
	}
	out := parsePreview{shownRules: shownRules(found.ParseRules), Current: shownRules(found.Current), Records: []previewedRecord{}}
	for _, r := range found.Records {
		shown := previewedRecord{
			Partition: r.Partition, Offset: r.Offset, Value: r.Text, Fields: r.Fields,
			Fits: r.Fits, Unparsed: r.Unparsed, Local: r.Time.Local,
		}
		if !r.Time.At.IsZero() {
			shown.Time = r.Time.At.UTC().Format(time.RFC3339Nano)
		}
		out.Records = append(out.Records, shown)
	}
	return reply{status: http.StatusOK, body: marshal(out)}, nil
}
