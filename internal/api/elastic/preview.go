package elastic

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
)

// newestRecords is the search of a preview that names none.
const newestRecords = `{"size":100,"sort":[{"_timestamp":"desc"},{"_offset":"desc"}],"track_total_hits":false}`

// parsePreview is the response of _chronik/parse.
type parsePreview struct {
	Parse     string            `json:"parse"`
	TimeField string            `json:"time_field"`
	Records   []previewedRecord `json:"records"`
}

type previewedRecord struct {
	Partition int32           `json:"partition"`
	Offset    int64           `json:"offset"`
	Value     string          `json:"value"`
	Fields    json.RawMessage `json:"fields,omitempty"`
	Fits      bool            `json:"fits"`               // some step has fit, and Unparsed is empty
	Unparsed  []string        `json:"unparsed,omitempty"` // the fields whose text fits no step
	Time      string          `json:"time,omitempty"`     // of the time field, if that can be read
}

// previewParse shows what values of search.parse and search.time.field would make of some records. Without either, it suggests
// both.
func (h *handler) previewParse(ctx context.Context, q *request) (reply, error) {
	var asked struct {
		Parse     *string         `json:"parse"`
		TimeField string          `json:"time_field"`
		Search    json.RawMessage `json:"search"`
	}
	in := json.NewDecoder(bytes.NewReader(q.body))
	in.DisallowUnknownFields()
	if err := in.Decode(&asked); err != nil && len(q.body) > 0 {
		return reply{}, refuse(dsl.ParsingException, `the body must be like {"parse": "_value:combined", "time_field": "time", "search": {"size": 20}}: %s`, err)
	}
	var rules *index.ParseRules
	if asked.Parse != nil {
		rules = &index.ParseRules{Parse: *asked.Parse, TimeField: asked.TimeField}
	} else if asked.TimeField != "" {
		rules = &index.ParseRules{TimeField: asked.TimeField}
	}
	if asked.Search == nil {
		asked.Search = []byte(newestRecords)
	}
	raw := dsl.Raw{Form: dsl.SearchForm, Values: q.values, Body: asked.Search}
	found, err := h.Searcher.Preview(ctx, index.Request{Who: q.who, Topics: q.topics, Raw: raw, Memory: q.memory, Now: q.now}, rules)
	if err != nil {
		return reply{}, err
	}
	out := parsePreview{Parse: found.Parse, TimeField: found.TimeField, Records: []previewedRecord{}}
	for _, r := range found.Records {
		shown := previewedRecord{
			Partition: r.Partition, Offset: r.Offset, Value: r.Text, Fields: r.Fields,
			Fits: r.Fits, Unparsed: r.Unparsed,
		}
		if !r.Time.IsZero() {
			shown.Time = r.Time.UTC().Format(time.RFC3339Nano)
		}
		out.Records = append(out.Records, shown)
	}
	return reply{status: http.StatusOK, body: marshal(out)}, nil
}
