package exec

import (
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/mapping"
)

// wideValue is a value as JSON, and what it means.
type wideValue struct {
	json  string
	exact *big.Rat
}

func ratOf(text string) *big.Rat {
	exact, _ := new(big.Rat).SetString(text)
	return exact
}

var nanoValues = rapid.Custom(func(t *rapid.T) wideValue {
	nanos := 1772612644e9 + rapid.Int64Range(0, 3).Draw(t, "ms")*1e6 + rapid.SampledFrom([]int64{0, 1, 31249, 31250, 500_000, 999_999}).Draw(t, "ns")
	return wideValue{time.Unix(0, nanos).UTC().Format(`"2006-01-02T15:04:05.000000000Z"`), big.NewRat(nanos, 1)}
})

var wideTypes = map[string]*rapid.Generator[wideValue]{
	"@timestamp:date(nanos=true)": nanoValues,
	"v:date(nanos=true)":          nanoValues,
	"v:long(unsigned=true)": rapid.Map(rapid.SampledFrom([]string{
		"0", "5", "9223372036854775806", "9223372036854775807", "9223372036854775808", "18446744073709551614", "18446744073709551615",
	}), func(text string) wideValue { return wideValue{text, ratOf(text)} }),
	"v:double(scaling_factor=4)": rapid.Map(rapid.IntRange(-8, 8), func(n int) wideValue {
		return wideValue{fmt.Sprint(float64(n) / 4), big.NewRat(int64(n), 4)}
	}),
}

// Ranges, sorting and paging use all digits of date_nanos and unsigned_long, and the rounded value of scaled_float.
func TestWideNumbersCompareExactly(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		entry := rapid.SampledFrom(sortedKeys(wideTypes)).Draw(t, "type")
		m := testMapping(t, entry)
		f, values := m.Config().Fields[0], rapid.SliceOfN(wideTypes[entry], 2, 30).Draw(t, "values")
		var records []mapping.Record
		for i, v := range values {
			if exact, _ := v.exact.Float64(); f.Scale != 0 {
				v.json = fmt.Sprint(exact + rapid.Float64Range(-0.12, 0.12).Draw(t, "rounded away"))
			}
			records = append(records, mapping.Record{Offset: int64(i), Value: fmt.Appendf(nil, `{%q:%s}`, f.Path, v.json)})
		}
		half := int64(len(records) / 2)
		chunks := []*Chunk{
			openRecords(t, m, Info{Topic: "t", End: half}, records[:half], nil, sealed),
			openRecords(t, m, Info{Topic: "t", Base: half, End: int64(len(records))}, records[half:], nil, inBatches),
		}
		bound := wideTypes[entry].Draw(t, "bound")
		operator := rapid.SampledFrom([]string{"gt", "gte", "lt", "lte", "term"}).Draw(t, "operator")
		query := fmt.Sprintf(`{"range":{%q:{%q:%s}}}`, f.Path, operator, bound.json)
		if operator == "term" {
			query = fmt.Sprintf(`{"term":{%q:%s}}`, f.Path, bound.json)
		}
		var want, got []int64
		for i, v := range values {
			c := v.exact.Cmp(bound.exact)
			if map[string]bool{"gt": c > 0, "gte": c >= 0, "lt": c < 0, "lte": c <= 0, "term": c == 0}[operator] {
				want = append(want, int64(i))
			}
		}
		order := rapid.SampledFrom([]string{"asc", "desc"}).Draw(t, "order")
		slices.SortStableFunc(want, func(a, b int64) int {
			return map[string]int{"asc": 1, "desc": -1}[order] * values[a].exact.Cmp(values[b].exact)
		})
		format := ""
		if f.Nanos {
			format = rapid.SampledFrom([]string{"", `,"format":"strict_date_optional_time_nanos"`, `,"format":"epoch_millis"`}).Draw(t, "format")
		}
		for after := ""; len(got) <= len(values); {
			s := parse(t, fmt.Sprintf(`{"size":2,"track_total_hits":false,"query":%s,"sort":[{%q:{"order":%q%s}},"_offset"]%s}`,
				query, f.Path, order, format, after))
			_, found := search(t, s, m, chunks...)
			if len(found.Hits) == 0 {
				break
			}
			for _, h := range found.Hits {
				sorted, _ := SortValues(s, &h)
				if format == "" && ratOf(fmt.Sprint(sorted[0])).Cmp(values[h.Offset].exact) != 0 {
					t.Fatalf("%s is sorted by %v", records[h.Offset].Value, sorted[0])
				}
				text, _ := json.Marshal(sorted)
				got, after = append(got, h.Offset), `,"search_after":`+string(text)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%s, %s: found %v, want %v", query, order, got, want)
		}
	})
}
