package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// timeFormats are those of the usual logs: ISO 8601, the common log format, and HDFS.
var timeFormats = []struct {
	pattern *regexp.Regexp
	layout  string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?`), "2006-01-02T15:04:05"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d([.,]\d+)?`), time.DateTime},
	{regexp.MustCompile(`\d\d/[A-Z][a-z]{2}/\d{4}:\d\d:\d\d:\d\d`), "02/Jan/2006:15:04:05"},
	{regexp.MustCompile(`^\d{6} \d{6}`), "060102 150405"},
}

// timeIn returns the time that a line names, or else that of the line before.
func timeIn(line string, before time.Time) time.Time {
	for _, f := range timeFormats {
		if at, err := time.Parse(f.layout, f.pattern.FindString(line)); err == nil {
			return at
		}
	}
	return before
}

// readLines returns the lines of a file that are not blank.
func readLines(path string) (lines []string, _ error) {
	data, err := os.ReadFile(path)
	for line := range strings.Lines(strings.TrimPrefix(string(data), "\uFEFF")) {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, strings.TrimRight(line, "\r\n"))
		}
	}
	if err == nil && len(lines) == 0 {
		err = fmt.Errorf("%s has no lines", path)
	}
	return lines, err
}

// readLog reads a real log. A line of text is sent as the field message, and a JSON object as it is. Both get a @timestamp from the
// time in the line.
func readLog(path string) (*peerLines, error) {
	lines, err := readLines(path)
	if err != nil {
		return nil, err
	}
	l, at := &peerLines{lineKind: lineKind{name: filepath.Base(path), partitions: 1}, real: true}, logsBegin
	var docs []map[string]any
	var times []time.Time
	for _, line := range lines {
		var doc map[string]any
		if json.Unmarshal([]byte(line), &doc) != nil || len(doc) == 0 {
			doc = map[string]any{"message": line}
			line = `{"message":` + quote(line) + "}"
		}
		at = timeIn(lines[len(docs)], at)
		if doc["@timestamp"] == nil {
			line = fmt.Sprintf(`{"@timestamp":%q,%s`, at.Format("2006-01-02T15:04:05.000Z"), strings.TrimSpace(line)[len("{"):])
		}
		l.add([]byte(line))
		docs, times = append(docs, doc), append(times, at)
	}
	l.messageField, l.requests = requestsFor(docs, slices.MinFunc(times, time.Time.Compare), slices.MaxFunc(times, time.Time.Compare))
	return l, nil
}

// quote returns a JSON string. Like log shippers, it does not escape HTML.
func quote(text string) string {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // any string can be encoded
	return strings.TrimSpace(out.String())
}

// counts has how many lines have each value.
type counts map[string]int

// ranked returns the values, the most frequent first.
func (c counts) ranked() []string {
	return slices.SortedFunc(maps.Keys(c), func(a, b string) int { return cmp.Or(c[b]-c[a], cmp.Compare(a, b)) })
}

// near returns the value whose count is nearest to n, or "".
func (c counts) near(n int) string {
	distance := func(value string) int { return max(c[value]-n, n-c[value]) }
	if len(c) == 0 {
		return ""
	}
	return slices.MinFunc(c.ranked(), func(a, b string) int { return distance(a) - distance(b) })
}

var (
	longWord  = regexp.MustCompile(`\b[A-Za-z]{6,}\b`)
	idWord    = regexp.MustCompile(`\b(\d+(\.\d+){3}|\w*\d{8,}\w*)\b`)
	threeWord = regexp.MustCompile(`\b[A-Za-z]+[ /-][A-Za-z]+[ /-][A-Za-z]+\b`)
	andNumber = regexp.MustCompile(`\b[A-Za-z]+[ /_:-]+\d+(\.\d+)*\b`)
)

// requestsFor asks a real log the questions of the generated lines, with values that it has. It leaves out those that need
// a field or a kind of text that the log lacks. message is the field with the most text.
func requestsFor(docs []map[string]any, first, last time.Time) (message string, requests []peerRequest) {
	sizes, values, number := counts{}, map[string]counts{}, ""
	for _, doc := range docs {
		for _, name := range slices.Sorted(maps.Keys(doc)) {
			switch value := doc[name].(type) {
			case float64:
				number = cmp.Or(number, name)
			case string:
				if !timeIn(value, time.Time{}).IsZero() && name != "message" {
					continue
				}
				if values[name] == nil {
					values[name] = counts{}
				}
				sizes[name] += len(value)
				values[name][value]++
			}
		}
	}
	message = cmp.Or(append(sizes.ranked(), "message")...)
	found := func(pattern *regexp.Regexp) counts {
		all := counts{}
		for value, lines := range values[message] {
			for _, match := range slices.Compact(slices.Sorted(slices.Values(pattern.FindAllString(value, -1)))) {
				all[match] += lines
			}
		}
		return all
	}
	add := func(needs string, r peerRequest) {
		if needs != "" {
			requests = append(requests, r)
		}
	}
	matching := func(kind, text string) (query, filter string) {
		return fmt.Sprintf(`{%q:{%q:%s}}`, kind, message, quote(text)), quote(text)
	}
	ask := func(request func(name, query, filter string) peerRequest, name, kind, text string) {
		query, filter := matching(kind, text)
		add(text, request(name, query, filter))
	}
	words, phrase := found(longWord), found(threeWord).near(len(docs)/20)
	common, occasional := words.near(len(docs)/3), words.near(len(docs)/100)
	add(message, newestRequest("the newest 100", `{"match_all":{}}`, "*"))
	ask(newestRequest, "a rare word", "match", words.near(1))
	ask(newestRequest, "an id", "match", found(idWord).near(10))
	ask(newestRequest, "the newest 100 with a phrase", "match_phrase", phrase)
	ask(countRequest, "a common word", "match", common)
	ask(countRequest, "a phrase", "match_phrase", phrase)
	ask(countRequest, "a phrase with a number", "match_phrase", found(andNumber).near(len(docs)/50))
	if part := strings.ToLower(occasional[min(1, len(occasional)):]); part != "" {
		query, _ := matching("wildcard", "*"+part+"*")
		add(part, countRequest("a substring", query, "~"+quote(occasional[1:])))
	}
	recent, recentFilter := between(last.Add(-last.Sub(first)/24).Truncate(time.Second), last.Add(time.Minute))
	query, filter := matching("match", common)
	add(common, countRequest("a word in the last lines", `{"bool":{"filter":[`+query+","+recent+`]}}`, recentFilter+" "+filter))
	step := fmt.Sprintf("%.0fs", max(last.Sub(first)/36, time.Second).Seconds())
	histogram := fmt.Sprintf(`"date_histogram":{"field":"@timestamp","fixed_interval":%q}`, step)
	add(step, peerRequest{"counts over time", `"size":0,"aggs":{"a":{` + histogram + `}}`, "* | stats by (_time:" + step + ") count()"})
	add(message, topRequest("the top messages", message, "_msg"))
	add(number, peerRequest{
		"p95 over time", fmt.Sprintf(`"size":0,"aggs":{"a":{%s,"aggs":{"m":{"percentiles":{"field":%q,"percents":[95]}}}}}`, histogram, number),
		fmt.Sprintf("* | stats by (_time:%s) quantile(0.95, %q)", step, number),
	})
	return message, requests
}
