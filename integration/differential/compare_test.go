package differential

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

func decode(text []byte) (v obj, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return v, d.Decode(&v)
}

// outcome returns what is compared of a response: not the scores, the ids or the timings.
func outcome(response obj, ordered bool) obj {
	hits := normalize(response["hits"]).(obj)
	if !ordered {
		seqs := obj{}
		for _, h := range hits["hits"].(list) {
			seqs[fmt.Sprint(h.(obj)["_source"].(obj)["seq"])] = "found"
		}
		hits["hits"], hits["returned"] = seqs, fmt.Sprint(len(hits["hits"].(list)))
	}
	return obj{"hits": hits, "aggregations": normalize(response["aggregations"])}
}

func normalize(v any) any {
	switch v := v.(type) {
	case list:
		for i := range v {
			v[i] = normalize(v[i])
		}
	case obj:
		for key, inner := range v {
			switch {
			case slices.Contains([]string{"_id", "_index", "_score", "max_score"}, key):
				delete(v, key)
			case key == "meta" && len(inner.(obj)) == 0: // OpenSearch adds an empty meta to an aggregation that it has rewritten
				delete(v, key)
			case key == "_source":
			case key == "fields": // Chronik always adds the record's own
				fields := inner.(obj)
				for _, name := range []string{"_key", "_partition", "_offset", "_timestamp"} {
					delete(fields, name)
				}
				if len(fields) == 0 {
					delete(v, key)
				}
			case key == "sort":
				v[key] = withoutPlace(inner.(list))
			case strings.HasPrefix(key, "cardinality") && inner.(obj)["buckets"] != nil:
				v[key] = obj{"value": json.Number(fmt.Sprint(len(inner.(obj)["buckets"].(list))))}
			case v[key+valuesSuffix] != nil:
				checkPercentiles(inner.(obj)["values"].(obj), v[key+valuesSuffix].(obj)["buckets"].(list))
			default:
				v[key] = normalize(inner)
			}
		}
	}
	return v
}

// withoutPlace removes the tiebreaker that Chronik appends to sort values. The last value before it is seq.
func withoutPlace(values list) list {
	if _, is := values[len(values)-1].(string); is {
		return values[:len(values)-1]
	}
	return values
}

// checkPercentiles replaces each estimate by "close" if its rank among the exact values is off by at most one value and
// 3% of them.
func checkPercentiles(estimates obj, buckets list) {
	var values []float64
	for _, b := range buckets {
		values = append(values, slices.Repeat([]float64{number(b.(obj)["key"])}, int(number(b.(obj)["doc_count"])))...)
	}
	slices.Sort(values)
	for percent, estimate := range estimates {
		if n := float64(len(values)); n > 0 {
			rank, slack := number(percent)/100*(n-1), 1+0.03*n
			low, high := values[int(max(0, rank-slack))], values[int(min(n-1, math.Ceil(rank+slack)))]
			if v := number(estimate); v >= low && v <= high {
				estimates[percent] = "close"
			}
		}
	}
}

// The rules that accept a difference in a response.
const (
	missingSort   Rule = "the sort value of a record without the field is null"
	booleanSort   Rule = "the sort value of a boolean is true or false"
	ownType       Rule = "a value keeps its own type"
	nullFigure    Rule = "a figure that does not exist is null"
	estimated     Rule = "percentiles are estimates"
	finerInterval Rule = "a nested auto_date_histogram may have a finer interval"
	noSubfields   Rule = "a pattern in fields does not list .keyword"
)

// comparison finds the first difference between two outcomes.
type comparison struct {
	rules map[Rule]bool // the rules that were needed; nil if none may be used
}

// diff returns an empty string if ours and theirs are equal.
func (c comparison) diff(path string, ours, theirs any) string {
	switch a := ours.(type) {
	case obj:
		if b, is := theirs.(obj); is {
			return c.diffObjects(path, a, b)
		}
	case list:
		if b, is := theirs.(list); is {
			for i := range min(len(a), len(b)) {
				if d := c.diff(fmt.Sprintf("%s[%d]", path, i), a[i], b[i]); d != "" {
					return d
				}
			}
			if len(a) == len(b) {
				return ""
			}
			same := min(len(a), len(b))
			path, ours, theirs = fmt.Sprintf("%s[%d:]", path, same), a[same:], b[same:]
		}
	case json.Number:
		if b, is := theirs.(json.Number); is && equalNumbers(a, b) {
			return ""
		}
	default:
		if ours == theirs {
			return ""
		}
	}
	if rule := intended(path, ours, theirs); rule != "" && c.rules != nil {
		c.rules[rule] = true
		return ""
	}
	return fmt.Sprintf("%s:\n got  %.400s\n want %.400s", path, marshal(ours), marshal(theirs))
}

type absent string

func (c comparison) diffObjects(path string, a, b obj) string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	member := func(o obj, key string) any {
		if v, has := o[key]; has {
			return v
		}
		return absent("(absent)")
	}
	first := ""
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if seconds, is := b[key+secondsSuffix].(obj); is && c.rules != nil && isFinerAndExact(a[key], b[key], seconds) {
			c.rules[finerInterval] = true
			continue
		}
		first = cmp.Or(first, c.diff(path+"/"+key, member(a, key), member(b, key)))
	}
	return first
}

// isFinerAndExact reports whether our nested auto_date_histogram has a smaller unit than theirs, no more buckets than
// requested, and the counts that follow from their counts by the second. Inside another aggregation, OpenSearch chooses the
// unit from an estimate of the number of buckets, which can be too high.
func isFinerAndExact(ours, theirs any, seconds obj) bool {
	unit := func(histogram any) int {
		o, _ := histogram.(obj)
		return strings.Index("smhdMy", strings.TrimLeft(fmt.Sprint(o["interval"]), "0123456789"))
	}
	if unit(ours) < 0 || unit(ours) >= unit(theirs) {
		return false
	}
	buckets, rest := ours.(obj)["buckets"].(list), seconds["buckets"].(list)
	for _, b := range slices.Backward(buckets) {
		count := 0.0
		for ; len(rest) > 0 && number(rest[len(rest)-1].(obj)["key"]) >= number(b.(obj)["key"]); rest = rest[:len(rest)-1] {
			count += number(rest[len(rest)-1].(obj)["doc_count"])
		}
		if count != number(b.(obj)["doc_count"]) {
			return false
		}
	}
	return len(rest) == 0 && float64(len(buckets)) <= number(seconds["meta"].(obj)["buckets"])
}

// equalNumbers compares integers exactly. Sums of fractions depend on their order.
func equalNumbers(a, b json.Number) bool {
	if !strings.ContainsAny(string(a+b), ".eE") {
		return a == b
	}
	x, y := number(a), number(b)
	return math.Abs(x-y) <= 1e-9*max(1, math.Abs(x)) && (x == y || x != math.Trunc(x) || y != math.Trunc(y))
}

// intended returns the rule that explains a difference at a path, if there is one.
func intended(path string, ours, theirs any) Rule {
	last := path[strings.LastIndex(path, "/")+1:]
	text := fmt.Sprint(theirs)
	extreme := slices.Contains([]string{"9223372036854775807", "-9223372036854775808", "2147483647", "-2147483648",
		"Infinity", "-Infinity"}, text)
	isSort, isKey := strings.HasPrefix(last, "sort["), last == "key" || strings.Contains(path, "key/s")
	_, isAbsent := ours.(absent)
	switch {
	case isSort && ours == nil && extreme:
		return missingSort
	case isSort && (ours == true && text == "1" || ours == false && text == "0"):
		return booleanSort
	case (isKey || strings.Contains(path, "/fields/")) && fmt.Sprint(ours) == text:
		return ownType
	case ours == nil && (text == "NaN" || extreme && strings.Contains(path, "of_buckets")):
		return nullFigure
	case ours == "close" && !math.IsNaN(number(theirs)): // OpenSearch's estimate is further off
		return estimated
	case isAbsent && strings.Contains(path, "/fields/") && strings.HasSuffix(path, ".keyword"):
		return noSubfields
	}
	return ""
}
