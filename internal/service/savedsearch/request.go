package savedsearch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/mapping"
)

type object = map[string]any

// clockSlack is how far the clock of a sender may be ahead.
const clockSlack = time.Minute

func (d *Definition) window() time.Duration {
	window, _ := dsl.ParseDuration(d.Window) // Save has checked it
	return window
}

// request returns the search that counts the matches in the window.
func (d *Definition) request(who index.Principal) index.Request {
	return d.counting(who, d.inWindow(d.TimeField))
}

// counting returns the search that counts the matches which pass some filters, for tallyOf.
func (d *Definition) counting(who index.Principal, filters []object) index.Request {
	if d.By == "" {
		return d.requestWith(who, filters, nil)
	}
	return d.requestWith(who, filters, object{"size": 0, "track_total_hits": true, "aggs": d.byValue(maxValues, object{})})
}

// The names of the aggregations of byValue.
const (
	valuesAgg  = "values"
	firstAgg   = "first"
	missingAgg = "missing"
)

// byValue returns the aggregations that divide the matches by the field of the rule. Every match is in a bucket of the
// values, or in that of withoutValue. The missing aggregation cannot replace the latter, because an object exists but is no value.
func (d *Definition) byValue(size int, inner object) object {
	source := object{"value": object{"terms": object{"field": d.By, "missing_bucket": true}}}
	return object{
		valuesAgg:  object{"terms": object{"field": d.By, "size": size}, "aggs": inner},
		firstAgg:   object{"composite": object{"size": 1, "sources": []object{source}}, "aggs": inner},
		missingAgg: object{"missing": object{"field": d.By}},
	}
}

// aggOf returns an aggregation of an answer, or an empty one.
func aggOf(found *index.Answer, name string) exec.AggResult {
	for _, agg := range found.Aggs {
		if agg.Name == name {
			return agg
		}
	}
	return exec.AggResult{}
}

// withoutValue returns the bucket of noValue, which sorts first, or an empty one.
func withoutValue(found *index.Answer) exec.Bucket {
	for _, b := range aggOf(found, firstAgg).Buckets {
		if key, _ := b.Key.([]exec.NamedValue); len(key) == 1 && key[0].Value == nil {
			return b
		}
	}
	return exec.Bucket{}
}

func tallyOf(found *index.Answer) *tally {
	agg := aggOf(found, valuesAgg)
	t := &tally{total: found.Total, missing: withoutValue(found).DocCount, slack: max(agg.DocCountErrorUpperBound, 0)}
	for _, b := range agg.Buckets {
		t.values = append(t.values, valueCount{valueOf(&b), b.DocCount})
	}
	if agg.SumOtherDocCount > 0 {
		t.unlisted = min(agg.SumOtherDocCount, t.values[len(t.values)-1].count+t.slack)
	}
	return t
}

func valueOf(b *exec.Bucket) string { return labelValue(cmp.Or(b.KeyText, fmt.Sprint(b.Key))) }

var bucketDate = regexp.MustCompile(`^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z$`)

// withValue returns the filter for the records that a value of the rule has counted.
func (d *Definition) withValue(text string) object {
	if bucketDate.MatchString(text) {
		return object{"term": object{strings.TrimSuffix(d.By, ".keyword"): text}}
	}
	return object{"term": object{d.keyword(): text}}
}

// keyword returns the field that has the whole values of By. By itself would be compared by its words, and exists if it is an object.
func (d *Definition) keyword() string {
	field := strings.TrimSuffix(d.By, ".keyword")
	if field == "_key" || field == "_index" {
		return field
	}
	return field + ".keyword"
}

// undatedRequest returns the search that counts the matches that arrived in the window, and have no plausible date in the time
// field. No window counts those. The bounds rule out numbers that are not times, and no keyword lies between them.
func (d *Definition) undatedRequest(who index.Principal) index.Request {
	dated := object{"range": object{d.TimeField: object{"gte": "now-20y", "lte": "now+20y"}}}
	return d.requestWith(who, append(d.inWindow(mapping.TimestampField), object{"bool": object{"must_not": dated}}), nil)
}

// maxMistimed is where mistimedRequest stops counting. During an import of old logs, it matches millions of records.
const maxMistimed = 100

// mistimedRequest returns the search that counts the matches that arrived in the window with a time in the future, or with one that
// was already outside the window when they arrived.
func (d *Definition) mistimedRequest(who index.Principal) index.Request {
	early := object{"range": object{d.TimeField: object{"lt": fmt.Sprintf("now-%ds", 2*d.window()/time.Second)}}}
	late := object{"range": object{d.TimeField: object{"gt": fmt.Sprintf("now+%ds", clockSlack/time.Second)}}}
	filters := append(d.inWindow(mapping.TimestampField), object{"bool": object{"should": []object{early, late}}})
	return d.requestWith(who, filters, object{"size": 0, "track_total_hits": maxMistimed})
}

// inWindow returns the filters that apply the window to a field.
func (d *Definition) inWindow(field string) []object {
	if d.Window == "" {
		return []object{}
	}
	from, to := fmt.Sprintf("now-%ds", d.window()/time.Second), fmt.Sprintf("now+%ds", clockSlack/time.Second)
	return []object{{"range": object{field: object{"gte": from, "lte": to}}}}
}

// between returns the filter for the records from one time up to another.
func (d *Definition) between(from, to time.Time) object {
	return object{"range": object{d.TimeField: object{"gte": from.UnixMilli(), "lt": to.UnixMilli(), "format": "epoch_millis"}}}
}

// reading returns how the query is understood. A query above a limit stays as it is, and the search decides.
func (d *Definition) reading() dsl.Reading {
	reading, err := dsl.Read(d.Query, false, dsl.DefaultLimits(), time.Time{})
	if err != nil {
		return dsl.Reading{Query: d.Query}
	}
	return reading
}

// requestWith returns a search with the other members of its body, or without any a count.
func (d *Definition) requestWith(who index.Principal, filters []object, members object) index.Request {
	if query := d.reading().Query; query != "" {
		filters = append(filters, object{"query_string": object{"query": query, "default_operator": "AND"}})
	}
	raw := dsl.Raw{Values: url.Values{"wait": {"hw"}, "wait_timeout": {"5s"}, "allow_partial_search_results": {"false"}, "allow_no_indices": {"false"}}}
	if members == nil {
		raw.Form = dsl.CountForm
		members = object{}
	}
	members["query"] = object{"bool": object{"filter": filters}}
	raw.Body, _ = json.Marshal(members) // strings and numbers cannot fail
	return index.Request{Who: who, Topics: d.Topics, Raw: raw}
}
