package savedsearch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
)

const (
	previewPeriod = 24 * time.Hour
	previewWait   = "30s" // it reads far more than an evaluation
)

// Preview is what a rule would have done in the last day, had it been evaluated at each full minute.
type Preview struct {
	Fired int `json:"fired"` // how often an alert would have begun
	// Minutes is for how long at least one alert would have been firing.
	Minutes int   `json:"minutes"`
	Lowest  int64 `json:"lowest"` // count of a window
	Highest int64 `json:"highest"`
	// Partial means that the field has more values than the preview covers, so Fired may be too low.
	Partial bool   `json:"partial,omitempty"`
	Warning string `json:"warning,omitempty"`
}

// Preview applies a rule to the records of the last day, with the permissions of a user.
func (s *Service) Preview(ctx context.Context, who index.Principal, d Definition) (Preview, error) {
	if !d.isSet() {
		d.Above = new(int64(0))
	}
	if err := d.prepare(); err != nil {
		return Preview{}, err
	}
	width := int((d.window() + interval - 1) / interval)
	end := s.o.Now().Truncate(interval).Add(interval)
	start := end.Add(-previewPeriod - time.Duration(width-1)*interval)
	aggs := object{"minutes": object{"date_histogram": object{"field": d.TimeField, "fixed_interval": "1m", "min_doc_count": 1}}}
	if d.By != "" {
		aggs = d.byValue(maxFiring, aggs) // with the longest window, they have nearly search.max.buckets
	}
	found, err := s.o.Search(ctx, d.requestWith(who, []object{d.between(start, end)}, object{"size": 0, "aggs": aggs, "timeout": previewWait}), previewPeriod)
	if err != nil {
		return Preview{}, err
	}
	if found.TimedOut || found.Partial() {
		return Preview{}, UnavailableError{errors.New("the last 24 hours could not be searched completely in " + previewWait)}
	}
	if slices.Contains(found.Unknown, d.TimeField) {
		return Preview{}, reject(dsl.IllegalArgument, "no record has the time field [%s]", d.TimeField)
	}
	var series [][]int64
	add := func(histogram *exec.AggResult) {
		counts := make([]int64, end.Sub(start)/interval)
		for _, b := range histogram.Buckets {
			ms, _ := b.Key.(int64)
			counts[min(max(int(time.UnixMilli(ms).Sub(start)/interval), 0), len(counts)-1)] += b.DocCount
		}
		series = append(series, counts)
	}
	values := aggOf(found, valuesAgg)
	for _, b := range values.Buckets {
		add(&b.Aggs[0])
	}
	if b := withoutValue(found); d.Below == nil && b.DocCount > 0 {
		add(&b.Aggs[0])
	}
	if len(series) == 0 {
		add(new(aggOf(found, "minutes")))
	}
	p := d.replay(series, width)
	p.Partial = values.SumOtherDocCount > 0
	p.Warning = cmp.Or(append(found.Warnings, d.warningOf(found))...)
	return p, nil
}

// replay slides a window of some minutes over series of counts for each minute. It begins at the first record of a series, because the
// time before may just be that before the topic.
func (r *Rule) replay(series [][]int64, width int) (p Preview) {
	firing := map[int]bool{}
	p.Lowest = -1
	for _, counts := range series {
		first := max(slices.IndexFunc(counts, func(n int64) bool { return n > 0 }), width-1)
		sum, fires := int64(0), false
		for minute, n := range counts {
			sum += n
			if minute >= width {
				sum -= counts[minute-width]
			}
			if minute < first {
				continue
			}
			if r.holds(sum) && !fires {
				p.Fired++
			}
			fires = r.holds(sum)
			if fires {
				firing[minute] = true
			}
			if p.Lowest < 0 || sum < p.Lowest {
				p.Lowest = sum
			}
			p.Highest = max(p.Highest, sum)
		}
	}
	p.Minutes = len(firing)
	return p
}
