package parse

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"
)

// Sample is a record that Suggest looks at.
type Sample struct {
	Value     []byte
	Timestamp int64
}

// suggestedFormats are tried in this order, and the first of those that fit the most records is taken. The patterns are the default
// formats of PostgreSQL, of nginx's error log, of most logging libraries, and of Apache's error log.
var suggestedFormats = []string{
	"cri", "combined", "json",
	`grok((?m)^(?<time>%{TIMESTAMP_ISO8601} \S+) \[%{INT:pid:int}\] (?:%{DATA:user}@%{NOTSPACE:database} )?%{WORD:level}: +%{GREEDYDATA:message})`,
	`grok((?m)^(?<time>\d{4}/\d\d/\d\d %{TIME}) \[%{LOGLEVEL:level}\] %{INT:pid:int}#\d+: (?:\*\d+ )?%{GREEDYDATA:message})`,
	`grok((?m)^\[?%{TIMESTAMP_ISO8601:time}\]?[ |-]+\[?%{LOGLEVEL:level}\b *\]?[ :|-]+%{GREEDYDATA:message})`,
	"grok(^%{HTTPD_ERRORLOG})", "syslog", "logfmt",
}

// timeNames are the usual names of the event's time.
var timeNames = []string{"time", "ts", "timestamp", "t", "datetime"}

const (
	suggestedSteps = 3
	smallestOffset = time.Hour // of a time zone
	// suggestedFields bounds the fields that are tried, and suggestedBytes the text.
	suggestedFields, suggestedBytes = 4, 256 << 10
)

// Suggest returns values for search.parse and search.time.field that suit some records. Either may be empty. It does not
// guess a time zone: records that are an hour off would leave the window of every alert.
func Suggest(samples []Sample, mayBeJSON bool) (rule, timeField string) {
	bytesLeft := suggestedBytes
	samples = slices.DeleteFunc(slices.Clone(samples), func(s Sample) bool {
		if len(s.Value) > bytesLeft {
			return true
		}
		bytesLeft -= len(s.Value)
		return false
	})
	var steps []string
	for len(steps) < suggestedSteps {
		least := len(samples)/2 + 1
		if len(steps) == 0 { // a topic may mix the lines of several programs
			least = len(samples)/5 + 1
		}
		next := bestStep(parseAll(steps, "", samples, mayBeJSON), least)
		if next == "" {
			break
		}
		steps = append(steps, next)
	}
	for _, name := range timeNames {
		times := 0
		for _, p := range parseAll(steps, name, samples, mayBeJSON) {
			t := p.eventTime()
			if !t.At.IsZero() && (!t.Local || time.UnixMilli(p.timestamp).Sub(t.At).Abs() < smallestOffset/2) {
				times++
			}
		}
		if 2*times > len(samples) {
			return strings.Join(steps, ","), name
		}
	}
	return strings.Join(steps, ","), ""
}

// parseAll returns a Parser for each sample, which has read it.
func parseAll(steps []string, timeField string, samples []Sample, mayBeJSON bool) (parsers []*Parser) {
	rules, err := Compile(strings.Join(steps, ","))
	for i := 0; i < len(samples) && err == nil; i++ {
		p := rules.NewParser(timeField, time.UTC)
		p.Parse(samples[i].Value, mayBeJSON, samples[i].Timestamp)
		parsers = append(parsers, p)
	}
	return parsers
}

// bestStep returns the step that fits the most texts that no step has fit yet, if those are enough.
func bestStep(parsers []*Parser, least int) (best string) {
	texts := map[string][][]byte{}
	for _, p := range parsers {
		p.listTexts(texts)
	}
	names := slices.Sorted(maps.Keys(texts))
	sizes := map[string]int{}
	for _, name := range names {
		sizes[name] = len(bytes.Join(texts[name], nil))
	}
	slices.SortStableFunc(names, func(a, b string) int { return sizes[b] - sizes[a] })
	most := least - 1
	for _, format := range suggestedFormats {
		rules, err := Compile(Line + ":" + format)
		for i := 0; i < min(len(names), suggestedFields) && err == nil; i++ {
			p, fits := rules.NewParser("", time.UTC), 0
			for _, text := range texts[names[i]] {
				if p.Parse(text, false, parsers[0].timestamp).Parsed && len(p.fields) > 1 { // one pair may be prose
					fits++
				}
			}
			if fits > most {
				best, most = names[i]+":"+format, fits
			}
		}
	}
	return best
}

// listTexts adds the strings of the last record that may have fields in them, by the name that a step would give.
func (p *Parser) listTexts(texts map[string][][]byte) {
	for at, m := range p.members[:min(len(p.members), maxFields)] {
		text, isString := p.textOf(at)
		if !isString || m.fits || m.removed || !bytes.ContainsAny(text, " {") {
			continue
		}
		name := string(p.appendPath(nil, at))
		if p.isLine && at == 0 {
			name = Line
		}
		if name != "" && !strings.ContainsAny(name, " \t\r\n,:(){}%") {
			texts[name] = append(texts[name], text)
		}
	}
}

func (p *Parser) appendPath(dst []byte, at int) []byte {
	if parent := p.members[at].parent; parent != top {
		dst = append(p.appendPath(dst, int(parent)), '.')
	}
	return append(dst, p.members[at].key...)
}
