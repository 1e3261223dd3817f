package brute

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/mapping"
)

var berlin = func() *time.Location {
	zone, _ := timetext.Zone("Europe/Berlin")
	return zone
}()

// Aggs generates random aggregations, nested up to a depth.
func (d Drawer) Aggs(depth int) (aggs []dsl.NamedAgg) {
	for i := range d.N(1, 2) {
		named := dsl.NamedAgg{Name: fmt.Sprint("a", i), Agg: d.agg()}
		switch named.Agg.(type) {
		case dsl.MetricAgg, dsl.CardinalityAgg, dsl.PercentilesAgg:
		default:
			if depth > 0 && d.Chance(60) {
				named.Aggs = d.Aggs(depth - 1)
			}
		}
		aggs = append(aggs, named)
	}
	return aggs
}

func (d Drawer) agg() dsl.Agg {
	number := d.Of([]string{"n", "d", "at", "_timestamp", "ok"})
	any := d.Of([]string{"level", "n", "d", "ok", "at", "_timestamp", "_key", "nothing"})
	minimum := d.N(0, 2)
	byKey := []dsl.BucketOrder{{Path: []string{"_key"}, Desc: d.Chance(30)}}
	switch d.N(0, 9) {
	case 0, 1:
		a := dsl.TermsAgg{Field: any, Size: d.N(1, 12), MinDocCount: max(1, minimum), Order: []dsl.BucketOrder{{Path: []string{"_count"}, Desc: d.Chance(70)}, {Path: []string{"_key"}}}}
		if d.Chance(30) {
			a.Order = byKey
		}
		if d.Chance(30) && any == "level" {
			a.Missing = Str("none")
		}
		return a
	case 2:
		a := dsl.HistogramAgg{Field: d.Of([]string{"d", "ok"}), Interval: 1.5, Offset: 0.5, MinDocCount: max(1, minimum), Order: byKey}
		if d.Chance(50) {
			a.Field, a.Interval, a.MinDocCount = "n", 1<<33, 0
		}
		if d.Chance(30) {
			low, high := -1.0, 1<<35+0.0
			a.ExtendedBounds, a.HardBounds = &dsl.Bounds{Max: &high}, &dsl.Bounds{Min: &low}
		}
		if d.Chance(30) && a.Field != "ok" {
			a.Missing = Num(3)
		}
		return a
	case 3, 4:
		a := dsl.DateHistogramAgg{Field: d.Of([]string{"at", "_timestamp"}), TimeZone: time.UTC, MinDocCount: max(1, minimum), Order: byKey}
		if d.Chance(50) {
			a.TimeZone = berlin
		}
		if d.Chance(50) {
			a.Fixed = rapid.SampledFrom([]time.Duration{time.Second, 12 * time.Hour, 24 * time.Hour}).Draw(d.T, "fixed")
			a.Offset = time.Duration(d.N(-1, 1)) * 250 * time.Millisecond
			return a
		}
		a.Calendar = rapid.SampledFrom([]dsl.CalendarUnit{dsl.Minute, dsl.Hour, dsl.Day, dsl.Week, dsl.Month, dsl.Quarter, dsl.Year}).Draw(d.T, "unit")
		if a.Calendar == dsl.Year || a.Calendar == dsl.Quarter {
			a.MinDocCount = 0
		}
		return a
	case 5:
		low, high := 0.0, 257.0
		return dsl.RangeAgg{Field: number, Ranges: []dsl.NumberRange{{To: &low}, {From: &low, To: &high}, {From: &high, Key: "many"}}}
	case 6:
		low, high := Stamps[3], Stamps[6]
		return dsl.DateRangeAgg{Field: "at", TimeZone: time.UTC, Ranges: []dsl.MillisRange{{To: &low}, {From: &low, To: &high}, {From: &low}}}
	case 7:
		if d.Chance(40) {
			return dsl.FilterAgg{Query: d.Query(1, false)}
		}
		return dsl.FiltersAgg{Filters: []dsl.NamedFilter{{Name: "x", Query: d.Query(1, false)}, {Name: "y", Query: d.Query(0, false)}}, Other: d.Chance(50), OtherKey: "rest"}
	case 8:
		op := rapid.SampledFrom([]dsl.MetricOp{dsl.Min, dsl.Max, dsl.Sum, dsl.Avg, dsl.ValueCount, dsl.Stats}).Draw(d.T, "op")
		a := dsl.MetricAgg{Op: op, Field: number}
		if d.Chance(30) && number == "d" {
			a.Missing = Num(1.25)
		}
		return a
	}
	if d.Chance(50) {
		return dsl.CardinalityAgg{Field: any, PrecisionThreshold: 3000}
	}
	return dsl.PercentilesAgg{Field: number, Percents: []float64{0, 10, 50, 99, 100}, Compression: 200}
}

// Figure formats a number with its significant digits. It first rounds away the error that depends on summation order,
// which could turn 3186.375 into either 3186.37 or 3186.38.
func Figure(v float64) string {
	if math.IsNaN(v) {
		return "null"
	}
	v, _ = strconv.ParseFloat(fmt.Sprintf("%.10g", v), 64)
	return fmt.Sprintf("%.6g", v)
}

// group is a bucket of the model.
type group struct {
	key     string // as shown
	number  float64
	records []*Record
	parts   []group // of a composite key; the key of a missing value is empty
}

// AggsOf returns the results of aggregations over records, as text.
func (m *Model) AggsOf(aggs []dsl.NamedAgg, records []*Record, indent string) string {
	var out strings.Builder
	for _, a := range aggs {
		fmt.Fprintf(&out, "%s%s%s", indent, a.Name, m.aggOf(a, records, indent))
	}
	return out.String()
}

func (m *Model) aggOf(named dsl.NamedAgg, records []*Record, indent string) string {
	switch a := named.Agg.(type) {
	case dsl.MetricAgg:
		return " " + metricOf(a, records) + "\n"
	case dsl.CardinalityAgg:
		different := map[string]bool{}
		for _, r := range records {
			for _, v := range r.keys(a.Field) {
				different[v.key] = true
			}
		}
		return fmt.Sprintf(" %d\n", len(different))
	case dsl.PercentilesAgg:
		values := NumbersOf(records, a.Field, nil)
		out := ""
		for _, p := range a.Percents {
			out += " " + Figure(percentile(values, p))
		}
		return out + "\n"
	case dsl.FilterAgg:
		inside := m.matching(records, a.Query)
		return fmt.Sprintf(" %d\n%s", len(inside), m.AggsOf(named.Aggs, inside, indent+"  "))
	case dsl.TopHitsAgg:
		var hits []Hit
		for _, r := range records {
			hits = append(hits, Hit{Record: r})
		}
		slices.SortFunc(hits, func(x, y Hit) int { return Compare(a.Search.Sort, x, y) })
		out := fmt.Sprint(" ", len(hits))
		for _, h := range hits[:min(len(hits), a.Search.Size)] {
			out += " " + h.ID()
		}
		return out + "\n"
	}
	groups, other := m.groups(named, records)
	out := fmt.Sprintf(" other %d\n", other)
	for _, g := range groups {
		out += fmt.Sprintf("%s %s %d\n%s", indent, g.key, len(g.records), m.AggsOf(named.Aggs, g.records, indent+"  "))
	}
	return out
}

func (m *Model) matching(records []*Record, q dsl.Query) (inside []*Record) {
	for _, r := range records {
		if ok, _ := m.Match(q, r); ok {
			inside = append(inside, r)
		}
	}
	return inside
}

// NumbersOf returns the sorted values of a field. A record without one contributes missing, unless that is nil.
func NumbersOf(records []*Record, field string, missing *float64) (values []float64) {
	for _, r := range records {
		found := slices.Clone(r.field(field).numbers)
		if len(found) == 0 && missing != nil {
			found = []float64{*missing}
		}
		values = append(values, found...)
	}
	sort.Float64s(values)
	return values
}

// missingOf returns the number for the option missing, or nil.
func missingOf(v dsl.Value) *float64 {
	if v.Kind == dsl.None {
		return nil
	}
	number, err := strconv.ParseFloat(v.Text, 64)
	if err != nil {
		panic(err)
	}
	return &number
}

func metricOf(a dsl.MetricAgg, records []*Record) string {
	all := metricsOf(a, records)
	if a.Op == dsl.Stats {
		return fmt.Sprintf("%.0f %s %s %s %s", all[dsl.ValueCount], Figure(all[dsl.Min]), Figure(all[dsl.Max]), Figure(all[dsl.Avg]), Figure(all[dsl.Sum]))
	}
	return Figure(all[a.Op])
}

func metricsOf(a dsl.MetricAgg, records []*Record) map[dsl.MetricOp]float64 {
	values := NumbersOf(records, a.Field, missingOf(a.Missing))
	sum, least, most, avg := 0.0, math.NaN(), math.NaN(), math.NaN()
	for _, v := range values {
		sum += v
	}
	if len(values) > 0 {
		least, most, avg = values[0], values[len(values)-1], sum/float64(len(values))
	}
	return map[dsl.MetricOp]float64{dsl.Min: least, dsl.Max: most, dsl.Avg: avg, dsl.Sum: sum, dsl.ValueCount: float64(len(values))}
}

// percentile interpolates between the two values around rank p, each of which is placed at the middle of its rank.
func percentile(sorted []float64, p float64) float64 {
	n := float64(len(sorted))
	switch rank := p / 100 * n; {
	case n == 0:
		return math.NaN()
	case rank <= 0.5 || n == 1:
		return sorted[0]
	case rank >= n-0.5:
		return sorted[len(sorted)-1]
	default:
		i := int(rank - 0.5)
		part := rank - 0.5 - float64(i)
		if part == 0 {
			return sorted[i]
		}
		return sorted[i]*(1-part) + sorted[i+1]*part
	}
}

// keys are the buckets of terms that r falls into.
func (r *Record) keys(field string) (groups []group) {
	add := func(key string, number float64) {
		if !slices.ContainsFunc(groups, func(g group) bool { return g.key == key }) {
			groups = append(groups, group{key: key, number: number})
		}
	}
	kind, of := r.Kinds.Of(field), r.field(field)
	for _, v := range of.numbers {
		if kind == mapping.Double {
			add(Figure(v), v)
		} else {
			add(fmt.Sprint(int64(v)), v)
		}
	}
	if kind != mapping.Boolean {
		for _, v := range of.terms {
			add(fmt.Sprintf("%q", v), 0)
		}
	}
	return groups
}

// groups are the buckets to be shown, in order.
func (m *Model) groups(named dsl.NamedAgg, records []*Record) (groups []group, other int) {
	collect := func(keys func(*Record) []group) {
		places := map[string]int{}
		for _, r := range records {
			for _, k := range keys(r) {
				at, known := places[k.key]
				if !known {
					at = len(groups)
					places[k.key] = at
					groups = append(groups, k)
				}
				if g := &groups[at]; len(g.records) == 0 || g.records[len(g.records)-1] != r {
					g.records = append(g.records, r)
				}
			}
		}
	}
	switch a := named.Agg.(type) {
	case dsl.CompositeAgg:
		collect(func(r *Record) []group { return r.compositeKeys(a.Sources) })
		return compositePage(a, groups), 0
	case dsl.TermsAgg:
		collect(func(r *Record) []group {
			keys := r.keys(a.Field)
			if len(keys) == 0 && a.Missing.Kind != dsl.None {
				keys = []group{{key: fmt.Sprintf("%q", a.Missing.Text)}}
			}
			return keys
		})
		groups = atLeast(groups, a.MinDocCount)
		sortGroups(groups, a.Order, named.Aggs)
		for len(groups) > a.Size {
			other += len(groups[len(groups)-1].records)
			groups = groups[:len(groups)-1]
		}
		return groups, other
	case dsl.HistogramAgg:
		collect(func(r *Record) (keys []group) {
			values := r.field(a.Field).numbers
			if len(values) == 0 && a.Missing.Kind != dsl.None {
				values = []float64{*missingOf(a.Missing)}
			}
			for _, v := range values {
				plain := math.Floor((v-a.Offset)/a.Interval) * a.Interval
				if start := plain + a.Offset; a.HardBounds == nil || plain >= *a.HardBounds.Min {
					keys = append(keys, group{key: Figure(start), number: start})
				}
			}
			return keys
		})
		groups = fillHistogram(a, groups)
		sortGroups(groups, a.Order, named.Aggs)
		return atLeast(groups, a.MinDocCount), 0
	case dsl.DateHistogramAgg:
		collect(func(r *Record) (keys []group) {
			for _, v := range r.field(a.Field).numbers {
				start := bruteRound(a, int64(v))
				keys = append(keys, group{key: fmt.Sprint(start), number: float64(start)})
			}
			return keys
		})
		groups = fillDates(a, groups)
		sortGroups(groups, a.Order, named.Aggs)
		return atLeast(groups, a.MinDocCount), 0
	case dsl.RangeAgg:
		for _, r := range a.Ranges {
			groups = append(groups, m.inBounds(records, a.Field, r.Key, r.From, r.To))
		}
	case dsl.DateRangeAgg:
		float := func(ms *int64) *float64 {
			if ms == nil {
				return nil
			}
			f := float64(*ms)
			return &f
		}
		for _, r := range a.Ranges {
			groups = append(groups, m.inBounds(records, a.Field, r.Key, float(r.From), float(r.To)))
		}
	case dsl.FiltersAgg:
		rest := slices.Clone(records)
		for _, f := range a.Filters {
			inside := m.matching(records, f.Query)
			rest = slices.DeleteFunc(rest, func(r *Record) bool { ok, _ := m.Match(f.Query, r); return ok })
			groups = append(groups, group{key: fmt.Sprintf("%q", f.Name), records: inside})
		}
		if a.Other {
			groups = append(groups, group{key: fmt.Sprintf("%q", a.OtherKey), records: rest})
		}
	}
	return groups, 0
}

// inBounds returns the bucket of a range. It is named after its bounds unless the search names it.
func (m *Model) inBounds(records []*Record, field, name string, from, to *float64) group {
	g := group{key: strconv.Quote(cmp.Or(name, m.bound(field, from)+"-"+m.bound(field, to)))}
	for _, r := range records {
		if slices.ContainsFunc(r.field(field).numbers, func(v float64) bool { return (from == nil || v >= *from) && (to == nil || v < *to) }) {
			g.records = append(g.records, r)
		}
	}
	return g
}

func (m *Model) bound(field string, at *float64) string {
	var kinds Kinds
	if len(m.Indexed) > 0 {
		kinds = m.Indexed[0].Kinds
	}
	switch {
	case at == nil:
		return "*"
	case isDate(kinds.Of(field)):
		return time.UnixMilli(int64(*at)).UTC().Format("2006-01-02T15:04:05.000Z")
	}
	text := strconv.FormatFloat(*at, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

func atLeast(groups []group, n int) []group {
	return slices.DeleteFunc(groups, func(g group) bool { return len(g.records) < n })
}

// sortGroups also sorts by a metric among inner, which every group must have a value of.
func sortGroups(groups []group, orders []dsl.BucketOrder, inner []dsl.NamedAgg) {
	metrics := map[string]float64{}
	byMetric := slices.IndexFunc(inner, func(a dsl.NamedAgg) bool { return a.Name == orders[0].Path[0] })
	for i := 0; i < len(groups) && byMetric >= 0; i++ {
		a := inner[byMetric].Agg.(dsl.MetricAgg)
		metrics[groups[i].key] = metricsOf(a, groups[i].records)[a.Op]
	}
	slices.SortFunc(groups, func(a, b group) int {
		for _, o := range orders {
			c := cmp.Compare(len(a.records), len(b.records))
			if o.Path[0] == "_key" {
				c = compareKeys(a, b)
			} else if o.Path[0] != "_count" {
				c = cmp.Compare(metrics[a.key], metrics[b.key])
			}
			if o.Desc {
				c = -c
			}
			if c != 0 {
				return c
			}
		}
		return 0
	})
}

func compareKeys(a, b group) int {
	return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.key, b.key))
}

func fillHistogram(a dsl.HistogramAgg, groups []group) []group {
	if a.MinDocCount > 0 {
		return groups
	}
	low, high := math.Inf(1), math.Inf(-1)
	for _, g := range groups {
		low, high = min(low, g.number), max(high, g.number)
	}
	if a.ExtendedBounds != nil {
		high = max(high, math.Floor((*a.ExtendedBounds.Max-a.Offset)/a.Interval)*a.Interval+a.Offset)
		low = min(low, high)
	}
	for at := low; at <= high; at += a.Interval {
		if !slices.ContainsFunc(groups, func(g group) bool { return math.Abs(g.number-at) < a.Interval/2 }) {
			groups = append(groups, group{key: Figure(at), number: at})
		}
	}
	return groups
}

// bruteRound steps back, millisecond by millisecond or in larger steps, to where a bucket begins.
func bruteRound(a dsl.DateHistogramAgg, ms int64) int64 {
	t := time.UnixMilli(ms - a.Offset.Milliseconds()).In(a.TimeZone)
	start := time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, a.TimeZone)
	switch {
	case a.Fixed == 24*time.Hour: // no clock change occurs within this test's Stamps
	case a.Fixed > 0:
		start = start.Add(t.Sub(start) / a.Fixed * a.Fixed)
	case a.Calendar == dsl.Minute:
		start = t.Truncate(time.Minute)
	case a.Calendar == dsl.Hour:
		start = t.Truncate(time.Hour)
	default:
		for !beginsUnit(a.Calendar, start) {
			start = start.AddDate(0, 0, -1)
		}
	}
	return start.UnixMilli() + a.Offset.Milliseconds()
}

func beginsUnit(unit dsl.CalendarUnit, day time.Time) bool {
	switch unit {
	case dsl.Week:
		return day.Weekday() == time.Monday
	case dsl.Month:
		return day.Day() == 1
	case dsl.Quarter:
		return day.Day() == 1 && strings.Contains("January April July October", day.Month().String())
	case dsl.Year:
		return day.YearDay() == 1
	}
	return true
}

func fillDates(a dsl.DateHistogramAgg, groups []group) []group {
	if a.MinDocCount > 0 || len(groups) == 0 {
		return groups
	}
	low := slices.MinFunc(groups, func(a, b group) int { return cmp.Compare(a.number, b.number) }).number
	high := slices.MaxFunc(groups, func(a, b group) int { return cmp.Compare(a.number, b.number) }).number
	for day := time.UnixMilli(int64(low)).In(a.TimeZone); float64(day.UnixMilli()) <= high; day = day.AddDate(0, 0, 1) {
		at := float64(day.UnixMilli())
		if beginsUnit(a.Calendar, day) && !slices.ContainsFunc(groups, func(g group) bool { return g.number == at }) {
			groups = append(groups, group{key: fmt.Sprint(day.UnixMilli()), number: at})
		}
	}
	return groups
}
