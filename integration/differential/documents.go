package differential

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// kind is what the values of a field look like.
type kind int

const (
	tagKind      kind = iota // one of a few short strings
	proseKind                // words, up to the 256 characters that OpenSearch keeps in .keyword
	richKind                 // words among class names, hosts, paths and addresses
	foreignKind              // text that is not ASCII
	longKind                 // words, more than 256 characters
	mixedKind                // strings, numbers and booleans; OpenSearch maps it as text
	integerKind              // small integers
	bigKind                  // integers that a float64 would round
	fractionKind             // numbers that a float32 holds exactly
	quotedKind               // integers, some in quotes; OpenSearch maps it as long
	booleanKind
	dateKind    // ISO 8601
	logDateKind // any form that Chronik reads; the field with isoSuffix has the same time
	kinds
)

const isoSuffix = "_iso"

type field struct {
	path     string
	kind     kind
	presence float64 // the share of documents that have it
	multi    bool    // it can have several values
	values   []any   // that documents have
}

// Data is a set of documents, each with its index in the field seq.
type Data struct {
	Documents []string

	chooser
	fields []*field // the common ones come first
	common int
	dotted float64 // the chance that a dot of a path stays in a key
}

// chooser draws from a seeded source.
type chooser struct{ *rand.Rand }

func (c chooser) chance(p float64) bool { return c.Float64() < p }

func pick[T any](c chooser, from ...T) T { return from[c.IntN(len(from))] }

// several returns between least and most results of one.
func several[T any](c chooser, least, most int, one func() T) []T {
	all := make([]T, least+c.IntN(most-least+1))
	for i := range all {
		all[i] = one()
	}
	return all
}

var (
	objectNames = []string{"", "", "", "http.", "http.request.", "user.", "k8s.pod.labels.", "a b.", "größe."}
	fieldNames  = []string{
		"f%d", "f%d", "Field%d", "with space %d", "x-header-%d", "a/b%d", "@at%d", "_under%d", "c:d%d", "(p%d)", "名前%d",
		"#%d", "=%d", "$%d", "%d", "q\"%d", "[%d]",
	}
)

// NewData generates n documents. If wide is true, they have several hundred different keys.
func NewData(seed uint64, n int, wide bool) *Data {
	d := &Data{chooser: chooser{rand.New(rand.NewPCG(seed, 1))}}
	d.dotted = pick(d.chooser, 0, 1, 0.25, 0.25)
	add := func(k kind, presence float64, mayRepeat bool) {
		name := pick(d.chooser, objectNames...) + fmt.Sprintf(pick(d.chooser, fieldNames...), len(d.fields))
		if name[0] == '_' && k <= mixedKind {
			name = "x" + name // OpenSearch's default fields leave it out
		}
		d.fields = append(d.fields, &field{path: name, kind: k, presence: presence, multi: mayRepeat && d.chance(0.5)})
	}
	for k := range 2 * kinds {
		add(k%kinds, pick(d.chooser, 1, 0.9, 0.6, 0.2), k >= kinds)
	}
	d.fields = append(d.fields, &field{path: "@timestamp", kind: dateKind, presence: 1})
	d.common = len(d.fields)
	for wide && len(d.fields) < 400 {
		add(pick(d.chooser, integerKind, integerKind, fractionKind, booleanKind, tagKind, dateKind), 0.05, true)
	}
	for seq := range n {
		d.Documents = append(d.Documents, d.document(seq))
	}
	return d
}

// document generates one. The first has every field, with the type that OpenSearch is to map it as.
func (d *Data) document(seq int) string {
	root := &object{}
	root.put(d, "seq", seq)
	for _, i := range d.Perm(len(d.fields)) {
		f := d.fields[i]
		switch {
		case seq%100 == 0 || d.chance(f.presence):
			d.putField(root, f, seq == 0)
		case i < d.common && d.chance(0.1):
			root.put(d, f.path, pick[any](d.chooser, nil, []any{}, []any{nil}))
		}
	}
	var b strings.Builder
	root.write(d.chooser, &b)
	return b.String()
}

func (d *Data) putField(root *object, f *field, first bool) {
	n := 1
	if f.multi {
		n += d.IntN(3)
	}
	var values, iso []any
	for range n {
		v := d.value(f.kind, first)
		if f.kind == logDateKind {
			t := d.time().Truncate(time.Second)
			v, iso = d.logDate(t, first), append(iso, t.Format(time.RFC3339))
		}
		values, f.values = append(values, v), append(f.values, v)
	}
	if iso != nil {
		root.put(d, f.path+isoSuffix, iso)
	}
	switch {
	case !first && f.kind == integerKind && d.chance(0.005): // OpenSearch rejects the document
		root.put(d, f.path, pick[any](d.chooser, "-", true, json.Number("18446744073709551615"),
			json.Number("123456789012345678901234567890")))
	case n == 1 && d.chance(0.9):
		root.put(d, f.path, values[0])
	case d.chance(0.1):
		root.put(d, f.path, []any{nil, values[:1], values[1:]})
	default:
		root.put(d, f.path, values)
	}
}

var (
	words = strings.Fields(`payment timeout request failed retry connection refused order accepted slow query cache miss
		worker started stopped disk full token expired user login logout upstream closed reset by peer the a of in time
		timer timed times pay paid payload read ready reader write writer error errors warn v2 x_id 42 404 2026`)
	tags = []string{
		"ERROR", "error", "Error", "info", "warn", "fatal", "not found", "Not Found", "GET", "POST", "", "a", "z", "42",
		"007", "true",
	}
	// No part of a compound is among words.
	compounds = strings.Fields(`java.net.SocketException java.lang.NullPointerException api.example.org db.example.net
		report.pdf Report.PDF don't 10.0.0.1 10.0.0.17 12.50 v1.2.3 1,000 std:vector`)
	compoundParts = strings.Fields("java net example pdf org socketexception vector")
	joined        = strings.Fields(`connection-timeout read-timeout /var/log/syslog /cart/add?id=7 ann@example.com key=value
		https://example.com/cart 10.0.0.1:8080 550e8400-e29b-41d4-a716-446655440000 [worker-3] (retry) C++ $9.99 50%`)
	foreignWords = strings.Fields(`café Café CAFÉ cafe naïve über Über Ärger ошибка Ошибка сервер σφάλμα Σφάλμα 東京 京都 東京都
		エラー サーバー 오류 서버 خطأ שגיאה त्रुटि 🚀 ✅ żółć Ñandú`)
	mixedValues = []any{"E42", "ok", "OK", "-", "n/a", "404", "1.5", "true", 404, 200, 7, json.Number("1.5"), true, false}
)

func (d *Data) value(k kind, first bool) any {
	c := d.chooser
	switch k {
	case tagKind:
		return tags[min(d.IntN(len(tags)), d.IntN(len(tags)))]
	case proseKind:
		return "it " + d.sentence(1, pick(c, 3, 24, 24), words) // the first value must not look like a year
	case longKind:
		return d.sentence(90, pick(c, 100, 400), words[:12]) + " " + d.sentence(1, 4, words)
	case richKind:
		return d.sentence(1, 6, words[:12], compounds, joined)
	case foreignKind:
		return d.sentence(1, 5, foreignWords)
	case mixedKind:
		if first {
			return mixedValues[0]
		}
		return pick(c, mixedValues...)
	case integerKind:
		return pick(c, d.IntN(10), d.IntN(1000), d.IntN(200)-100)
	case bigKind:
		return pick[int64](c, 1<<53, 712345678901234560, -1<<62, math.MaxInt64-20, math.MinInt64+1) + d.Int64N(20)
	case fractionKind:
		v := float64(d.IntN(4000)-500) / pick(c, 1.0, 2, 8, 64)
		if first {
			v = 0.5
		}
		return json.Number(strconv.FormatFloat(v, pick[byte](c, 'f', 'f', 'e'), -1, 64))
	case quotedKind:
		v := pick(c, 200, 200, 201, 301, 404, 500, 503)
		if !first && d.chance(0.3) {
			return strconv.Itoa(v)
		}
		return v
	case booleanKind:
		return d.chance(0.4)
	}
	return d.isoDate(d.time())
}

func (d *Data) sentence(least, most int, vocabularies ...[]string) string {
	return strings.Join(several(d.chooser, least, most, func() string {
		word := pick(d.chooser, pick(d.chooser, vocabularies...)...)
		switch d.IntN(20) {
		case 0:
			return strings.ToUpper(word)
		case 1:
			return word + ","
		}
		return word
	}), " ")
}

// epoch is shortly before Europe's clocks change, and the end of a quarter.
var epoch = time.Date(2026, 3, 27, 0, 0, 0, 0, time.UTC)

func (c chooser) time() time.Time {
	t := epoch.Add(time.Duration(c.Int64N(int64(pick(c, 3*time.Hour, 6*24*time.Hour, 6*24*time.Hour)))))
	return t.Truncate(pick(c, time.Millisecond, time.Millisecond, time.Second, time.Hour))
}

func (c chooser) zoned(t time.Time) time.Time {
	return t.In(time.FixedZone("", pick(c, 0, 3600, -5*3600, 19800)))
}

func (c chooser) isoDate(t time.Time) string {
	if c.chance(0.7) {
		return c.zoned(t).Format(pick(c, time.RFC3339Nano, "2006-01-02T15:04:05.000Z07:00",
			"2006-01-02T15:04:05.000000-0700"))
	}
	return t.Format(pick(c, "2006-01-02T15:04:05.000", "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02"))
}

func (c chooser) logDate(t time.Time, first bool) string {
	if first || c.chance(0.5) { // OpenSearch maps the field as text
		return c.zoned(t).Format(pick(c, "02/Jan/2006:15:04:05 -0700", "2006-01-02 15:04:05 -0700", time.RFC1123Z))
	}
	return t.Format(pick(c, "2006-01-02 15:04:05", "2006-01-02 15:04:05,000", "2006-01-02 15:04:05 -0700 MST",
		"2006/01/02 15:04:05", "Mon, 02 Jan 2006 15:04:05 GMT", time.RFC3339))
}

// object is a JSON object whose members keep their order.
type object struct {
	keys   []string
	values []any
}

// put adds a value. Each dot of its path becomes a nested object, or stays in a key.
func (o *object) put(d *Data, path string, v any) {
	for i := range len(path) {
		if path[i] != '.' || d.chance(d.dotted) {
			continue
		}
		at := slices.Index(o.keys, path[:i])
		if at < 0 {
			at, o.keys, o.values = len(o.keys), append(o.keys, path[:i]), append(o.values, &object{})
		}
		o.values[at].(*object).put(d, path[i+1:], v)
		return
	}
	o.keys, o.values = append(o.keys, path), append(o.values, v)
}

// write writes o. Some objects inside it become arrays of two.
func (o *object) write(c chooser, b *strings.Builder) {
	b.WriteByte('{')
	for i, key := range o.keys {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(marshal(key) + ":")
		switch inner, is := o.values[i].(*object); {
		case !is:
			b.WriteString(marshal(o.values[i]))
		case c.chance(0.1):
			half := len(inner.keys) / 2
			b.WriteByte('[')
			(&object{inner.keys[:half], inner.values[:half]}).write(c, b)
			b.WriteByte(',')
			(&object{inner.keys[half:], inner.values[half:]}).write(c, b)
			b.WriteByte(']')
		default:
			inner.write(c, b)
		}
	}
	b.WriteByte('}')
}

func marshal(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the generators use only JSON's types
	}
	return string(text)
}
