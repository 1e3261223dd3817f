package exec

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/width"
	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
)

// The laws of docs/reference/queries.md, as properties of text that looks like logs. They need no model. `make mutants` checks that
// each catches a seeded bug.

var logWords = []string{"error", "Timeout", "user", "status", "level", "nginx", "api", "cart", "Zürich", "500", "7", "db1", "x_y"}

// logToken is text without spaces, as it occurs in logs. No form is documented syntax that excludes or changes a word.
func logToken(t *rapid.T) string {
	form := rapid.SampledFrom([]string{
		"W", "W:", "W:W", "W:W:W", "W=W", "W=W,", "[W]", "[W]:", "(W)", "(W", "W)", "W(W)", "W(W):", "W[7]:", "{W}", "<W>", `"W"`, `W"`, `W="W"`,
		`"W":"W"`, "'W'", "/W/W", "/W/W/", "/W?W=W", "/W/*", "W?", "W?W", "W!", "W!W", "W~x", "~/W", "W^W", "W&W", "W|W", "W,W;", "W.W.W", "W.",
		"W@W.com", "https://W.org:80/W?W=W#W", `C:\W\W.exe`, `W\W`, `\\W\W`, `W\`, `C:\W\_W\.W`, `\\?\W\W`, "/W-W/", "--W=W", "W:-7", "W:1.25.3", "W::W", "10.0.0.1:80",
		"[::1]:80", "12:30", "12:30:45,123", "2026-03-04T10:15:00Z", "-", "->", "::", "***", "#W", "$W", "%W", "W%20W", "エラー", "12345번이",
		"\x1b[31mW\x1b[0m", `W\nW`,
	}).Draw(t, "form")
	var token strings.Builder
	for _, r := range form {
		if r == 'W' {
			token.WriteString(rapid.SampledFrom(logWords).Draw(t, "word"))
		} else {
			token.WriteRune(r)
		}
	}
	return token.String()
}

func logLine(t *rapid.T) string {
	return "at " + strings.Join(rapid.SliceOfN(rapid.Custom(logToken), 1, 4).Draw(t, "tokens"), " ")
}

func inJSON(pairs ...any) string {
	named := map[string]any{}
	for i := 0; i < len(pairs); i += 2 {
		named[pairs[i].(string)] = pairs[i+1]
	}
	text, _ := json.Marshal(named)
	return string(text)
}

// asRecord returns a line as text, or in a JSON object.
func asRecord(t *rapid.T, line string) string {
	if rapid.Bool().Draw(t, "json") {
		return inJSON("message", line)
	}
	return line
}

func logRecord(t *rapid.T) string {
	if rapid.IntRange(0, 2).Draw(t, "kind") > 0 {
		return asRecord(t, logLine(t))
	}
	value := rapid.SampledFrom([]any{500, 7, 1.5, "500", "error", "zzz", "", "-", true, "2026-03-04", "10.0.0.1", 1772618400})
	return inJSON(rapid.SampledFrom(logWords).Draw(t, "field"), value.Draw(t, "value"), "status", value.Draw(t, "status"))
}

func logQuery(t *rapid.T) string {
	if rapid.Bool().Draw(t, "pasted") {
		return readTyped(t, logToken(t))
	}
	field := rapid.SampledFrom([]string{"status:", "status:", "level:", "message:", "value:", ""}).Draw(t, "field")
	return field + rapid.SampledFrom([]string{
		"500", "7", "error", "err*", "*", `""`, `"-"`, ">100", "<=7", "[1 TO 600]", "2026-03-04", "true", `"10.0.0.0/8"`, "eror~1", "(7 OR error)",
	}).Draw(t, "value")
}

func readTyped(t rapid.TB, text string) string {
	reading, err := dsl.Read(text, false, dsl.DefaultLimits(), time.Time{})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return reading.Query
}

// topic is some records in one of the layouts that index every field.
type topic struct {
	mapping *mapping.Mapping
	chunks  []*Chunk
}

// drawRule returns a value of search.parse. The laws hold with and without one.
func drawRule(t *rapid.T) string { return rapid.SampledFrom([]string{"", parseRule}).Draw(t, "rule") }

func drawTopic(t *rapid.T, records ...string) topic { return drawParsed(t, drawRule(t), records...) }

func drawParsed(t *rapid.T, rule string, records ...string) topic {
	l := rapid.SampledFrom([]layout{layouts[0], layouts[1], layouts[2], layouts[6]}).Draw(t, "layout")
	m, chunks := l.with(mapping.KeyParse, rule).open(t, records)
	return topic{m, chunks}
}

// find returns the offsets that a query string or a request finds. No query of these tests may fail.
func (c topic) find(t rapid.TB, query string) []string {
	outcome := outcomeOf(t, query, c.mapping, c.chunks)
	if !strings.HasPrefix(outcome, "[") {
		t.Fatalf("%s: %s", query, outcome)
	}
	return strings.Fields(strings.Trim(outcome, "[]"))
}

func TestLawAMatchIsLocal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		records := rapid.SliceOfN(rapid.Custom(logRecord), 1, 5).Draw(t, "records")
		records = append(records, "at status:500 level:error", `{"status":"zzz"}`, `{"status":7}`)
		rule := drawRule(t)
		together := drawParsed(t, rule, records...)
		var alone []topic
		for _, r := range records {
			alone = append(alone, drawParsed(t, rule, r))
		}
		for _, query := range rapid.SliceOfN(rapid.Custom(logQuery), 8, 8).Draw(t, "queries") {
			found := together.find(t, query)
			for i, r := range records {
				if matches := len(alone[i].find(t, query)) > 0; matches != slices.Contains(found, fmt.Sprint(i)) {
					t.Fatalf("%s matches %s alone: %t, but finds %v among the others", query, r, matches, found)
				}
			}
		}
	})
}

// The index has no words for the time of day in @timestamp.
func TestLawACopiedTimestampFindsItsLine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zone := time.FixedZone("", 1800*rapid.IntRange(-20, 20).Draw(t, "zone"))
		layout := rapid.SampledFrom([]string{time.RFC3339, time.RFC3339Nano, "2006-01-02 15:04:05.000 -0700", time.DateTime}).Draw(t, "layout")
		at := time.Unix(rapid.Int64Range(1.7e9, 1.8e9).Draw(t, "second"), rapid.Int64Range(0, 1e9-1).Draw(t, "nanosecond")).In(zone)
		written := at.Format(layout)
		c := drawTopic(t, inJSON("@timestamp", written), inJSON("@timestamp", at.Add(48*time.Hour).Format(layout)), `{"n":1}`)
		queries := []string{`"` + written + `"`, at.Format(time.DateOnly)}
		if !strings.Contains(written, " ") {
			queries = append(queries, readTyped(t, written))
		}
		for _, query := range queries {
			if found := c.find(t, query); !slices.Equal(found, []string{"0"}) {
				t.Fatalf("%s finds %v, and the first record has %s", query, found, written)
			}
		}
	})
}

func TestLawWhatYouCopyFindsItsLine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		line := logLine(t) + " " + logLine(t)
		record, tokens := asRecord(t, line), strings.Fields(line)
		c := drawTopic(t, record, "unrelated")
		from := rapid.IntRange(0, len(tokens)-1).Draw(t, "from")
		run := strings.Join(tokens[from:rapid.IntRange(from+1, len(tokens)).Draw(t, "to")], " ")
		for _, text := range append(tokens, `"`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(run)+`"`) {
			query := readTyped(t, text)
			if name, _, named := strings.Cut(query, ":"); named && c.mapping.Config().Parse != "" && strings.Contains(line, name+"=") {
				continue // by the first law, NAME:VALUE asks for the field of a record that has one
			}
			if found := c.find(t, query); !slices.Equal(found, []string{"0"}) && !(text == "***" && len(found) == 2) {
				t.Fatalf("%s, read as %s, finds %v", text, query, found)
			}
		}
	})
}

func TestLawAWordThatAReaderSeesIsFound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.SampledFrom([]string{"error", "Zürich", "abc123", "12345", "エラー", "주문", "can't", "Mar"}).Draw(t, "word")
		shown := rapid.SampledFrom([]func(string) string{
			strings.Clone, strings.ToUpper, norm.NFD.String, width.Widen.String, strings.NewReplacer("'", "’").Replace,
		}).Draw(t, "form")(word)
		before := rapid.SampledFrom([]string{" ", "\x1b[1;31m", `\u001b[31m`, "#033[0m", `\n`, `\t`, "%20", `\x22`, "订单", "サーバー"}).Draw(t, "before")
		after := rapid.SampledFrom([]string{"", " x", "\x1b[0m", "が", "번이", `\n`}).Draw(t, "after")
		if isASCII(word) && isASCII(shown) || !strings.ContainsAny(before, `\%`) || strings.Contains(before, "[") {
			shown = "failed" + before + shown + after
		}
		if word == "Mar" {
			shown = "Wed, 4 Mar 2026 10:15:00 GMT"
		}
		c := drawTopic(t, inJSON("message", shown), inJSON("message", "other"))
		for _, query := range []string{word, "message:" + word, `message:"` + word + `"`} {
			if found := c.find(t, query); !slices.Equal(found, []string{"0"}) {
				t.Fatalf("%s finds %v in %q", query, found, shown)
			}
		}
	})
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > 127 })
}

func TestLawAWiderQueryNeverFindsLess(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.SampledFrom([]string{
			"timeout", "Katherine", "ann@example.com", "db1.example.org", "read-timeout", "10.1.2.3",
			"https://example.com/v1", "std::vector", "main(args)",
		}).Draw(t, "word")
		c := drawTopic(t, inJSON("message", word), inJSON("message", logLine(t)+" "+word+" end"))
		field := rapid.SampledFrom([]string{"", "message:"}).Draw(t, "field")
		at := rapid.IntRange(0, len(word)-1).Draw(t, "at")
		wider := []string{word + "*", "*" + word, "*" + word + "*"}
		if pattern.IsLetter(rune(word[at])) {
			wider = append(wider, word[:at+1]+"*", word[:at]+"*"+word[at+1:])
		}
		if !strings.ContainsAny(word, ":(") { // where ? and ~ are text
			wider = append(wider, word+"~1", word+"~2", word[:at+1]+"*", word[:at]+"?"+word[at+1:], word[:at]+"*"+word[at+1:])
			if pattern.IsLetter(rune(word[at])) {
				wider = append(wider, word[:at]+"q"+word[at+1:]+"~1")
			}
		}
		if word == "10.1.2.3" {
			wider = append(wider, `"10.1.2.0/24"`, `"10.0.0.0/8"`)
		}
		for _, query := range append(wider, word) {
			if found := c.find(t, readTyped(t, field+query)); len(found) != 2 {
				t.Fatalf("%s%s finds %v of the two records with %s", field, query, found, word)
			}
		}
	})
}

func TestLawEqualQuestionsGetEqualAnswers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		records := append(rapid.SliceOfN(rapid.Custom(logRecord), 1, 8).Draw(t, "records"), `{"status":""}`)
		c := drawTopic(t, records...)
		for _, query := range rapid.SliceOfN(rapid.Custom(logQuery), 8, 8).Draw(t, "queries") {
			found, others := c.find(t, query), c.find(t, "NOT ("+query+")")
			if all := slices.Concat(found, others); len(all) != len(records) || len(slices.Compact(slices.Sorted(slices.Values(all)))) != len(all) {
				t.Fatalf("%s finds %v, and its negation %v", query, found, others)
			}
		}
		values := []any{500, 1.5, "2026-03-04T23:30:00-05:00", "2026/03/04 10:00:00", "10.0.0.1", 1772618400}
		c = drawTopic(t, inJSON("f", rapid.SampledFrom(values).Draw(t, "value")))
		v := rapid.SampledFrom([]string{"500", "5e2", "1.50", "2026-03-04", "2026/03/05", "2026-03", "10.0.0.1"}).Draw(t, "v")
		if equal, between := c.find(t, `f:"`+v+`"`), c.find(t, `f:["`+v+`" TO "`+v+`"]`); !slices.Equal(equal, between) {
			t.Fatalf("f:%s finds %v, and the range %v", v, equal, between)
		}
	})
}

// spellings returns ways to write the second of a time.
func spellings(at time.Time) []string {
	zoned := at.In(time.FixedZone("CET", 3600))
	return []string{
		at.Format(time.RFC3339), strings.ToLower(at.Format(time.RFC3339)), zoned.Format(time.RFC3339), at.Format(time.DateTime),
		at.Format("2006-01-02 15:04:05 GMT"), zoned.Format("2006-01-02 15:04:05 -0700 MST"), zoned.Format(time.RFC3339) + "[Europe/Paris]",
		at.Format("20060102T150405Z"), at.Format("2006-01-02 15:04:05 -0700 MST") + " m=+0.001", at.Format("2006/01/02 15:04:05"),
		zoned.Format("02/Jan/2006:15:04:05 -0700"), at.Format("Mon, 2 Jan 2006 15:04:05 GMT"), zoned.Format(time.DateTime) + " GMT+1",
	}
}

func TestLawThereIsOneReaderOfTimes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		at := time.Unix(rapid.Int64Range(1e9, 2e9).Draw(t, "at"), 0).UTC()
		field := rapid.SampledFrom([]string{"@timestamp", "ts"}).Draw(t, "field")
		written := []any{at.Unix(), float64(at.Unix()) + 0.123, at.UnixMilli(), at.UnixMicro(), at.UnixNano(), fmt.Sprint(at.Unix())}
		for _, s := range spellings(at) {
			written = append(written, s)
		}
		value, later := rapid.SampledFrom(written).Draw(t, "written"), inJSON(field, at.Add(time.Second).Format(time.RFC3339))
		c := drawTopic(t, inJSON(field, value), later)
		if rapid.Bool().Draw(t, "parsed") {
			text, _ := json.Marshal(value)
			l := layouts[0].with(mapping.KeyParse, parseRule, mapping.KeyTimeField, "ts")
			c.mapping, c.chunks = l.open(t, []string{"at ts=" + string(text), later})
		}
		asked := rapid.SampledFrom(spellings(at)).Draw(t, "asked")
		local := at.In(time.FixedZone("", 8*3600)).Format(time.DateTime)
		for _, query := range []string{
			fmt.Sprintf(`%s:"%s"`, field, asked),
			fmt.Sprintf(`%s:["%s" TO "%[2]s"]`, field, asked),
			fmt.Sprintf(`{"query":{"range":{%q:{"gte":%d,"lt":%d,"format":"epoch_millis"}}}}`, field, at.UnixMilli(), at.UnixMilli()+1000),
			fmt.Sprintf(`{"query":{"query_string":{"query":"%s:\"%s\"","time_zone":"GMT+8"}}}`, field, local),
		} {
			if found := c.find(t, query); !slices.Equal(found, []string{"0"}) {
				t.Fatalf("%s finds %v", query, found)
			}
		}
		histogram := outcomeOf(t, fmt.Sprintf(`{"size":0,"aggs":{"a":{"date_histogram":{"field":%q,"fixed_interval":"1s"}}}}`, field), c.mapping, c.chunks)
		if !strings.Contains(histogram, at.Format("2006-01-02T15:04:05")) {
			t.Fatalf("no bucket for %s: %s", at, histogram)
		}
	})
}

func TestLawWhatIsShownCanBeSearched(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		record := asRecord(t, logLine(t))
		c := drawTopic(t, record, inJSON("other", "at"))
		var source map[string]any
		if err := json.Unmarshal(c.mapping.Source(&mapping.Record{Value: []byte(record)}), &source); err != nil {
			t.Fatal(err)
		}
		for name, value := range source {
			queries := []string{"_exists_:" + name}
			if name == "value" || name == "message" {
				queries = append(queries, name+":at", inJSON("query", map[string]any{"match_phrase": map[string]any{name: value}}))
			} else if _, isList := value.([]any); !isList { // a parsed field, which the console filters by its whole value
				queries = append(queries, inJSON("query", map[string]any{"term": map[string]any{name + ".keyword": value}}))
			}
			for _, query := range queries {
				if found := c.find(t, query); !slices.Equal(found, []string{"0"}) {
					t.Fatalf("%s finds %v", query, found)
				}
			}
		}
	})
}

func TestLawAResultIsRightOrFails(t *testing.T) {
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "_value:text,*,items:unsupported(nested),ports:unsupported(integer_range)," +
		"v:unsupported(version),off:object(enabled=false),ts:date(format=epoch_second),env:constant(prod)"})
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.SampledFrom(logWords[:5]).Draw(t, "word")
		record := inJSON("items", []any{map[string]any{"sku": "a"}}, "ports", map[string]int{"gte": 1}, "v", "1.10.0", "off", map[string]string{"body": word}, "ts", 86400.5)
		m := mapping.NewMapping(config)
		c := openRecords(t, m, Info{Topic: "t", End: 1}, []mapping.Record{{Value: []byte(record)}}, nil, inBatches)
		for query, want := range map[string]string{
			word: "[]", "off.body:" + word: "[]", "_exists_:off": "[]", "v:1.10.0": "[0]", "ts:1970-01-02": "[0]", "ts:86400": "[0]",
			"env:prod": "[0]", "NOT env:prod": "[]", "env:dev": "[]",
			"items.sku:a": "[nested]", "NOT ports:15": "[integer_range]", "v:>1.9.0": "[version]", `{"sort":["v"]}`: "[version]",
			`{"aggs":{"a":{"terms":{"field":"items.sku"}}}}`: "[nested]",
		} {
			if got := outcomeOf(t, query, m.With(c.Learned), []*Chunk{c}); !strings.Contains(got, want) {
				t.Fatalf("%s: %s, want %s", query, got, want)
			}
		}
	})
}

func TestPastedTextFindsItsRecord(t *testing.T) {
	for record, texts := range map[string][]string{
		`{"level":"error","status":500,"http":{"method":"GET"}}`: {
			`"level":"error","status":500`, `"status":500,`, `"method":"GET"}}`, `"http":{"method":"GET"}`, `{"level":"error","status":500}`, "status:>= 500",
		},
		"2026-01-31T12:00:01.500Z boom":       {"12:00:01", "12:00:01.500Z", "value:2026-01-31", "12:00:*"},
		`{"m":"Broken pipe\n\tat a.B"}`:       {`"pipe\n\tat a.B"`, `pipe\n\tat`},
		`{"image":"nginx:1.25.3","ip":"::1"}`: {"image:nginx:1.2*", "ip:::1", "ip:0:0:0:0:0:0:0:1", "*nginx:1.25*"},
		`copy C:\temp\new\a.txt`:              {`C:\temp\*`, `C:\temp\new\*.txt`},
		"IP 10.0.0.2.51234 [2001:db8::1]:443": {"10.0.0.2", `"10.0.0.0/8"`, "2001:db8::/32"},
		"用户登录失败 Error: (null) level:error":    {"*登录*", "用户*失败", "Error: (null)", "level:error~1", `level:"error"`},
		"größe:Ärger 名前:値 nginx:1.25.3":       {"größe:Ärger", "名前:値", "nginx:1.25.3", "nginx:1.*"},
	} {
		m, chunks := layouts[0].open(t, []string{record, `{"other":"x"}`})
		for _, text := range texts {
			if query := readTyped(t, text); outcomeOf(t, query, m, chunks) != "[0]" {
				t.Errorf("%s, read as %s, finds %s in %s", text, query, outcomeOf(t, query, m, chunks), record)
			}
		}
	}
}

func TestUnreadableTimestampIsListed(t *testing.T) {
	m, chunks := layouts[0].open(t, []string{`{"@timestamp":"2026-03-04 01:12:34 CST"}`, `{"@timestamp":"2026-03-04"}`, `{}`})
	for query, want := range map[string]string{"_ignored:@timestamp": "[0]", "@timestamp:2023-11-14": "[0 2]"} {
		if got := outcomeOf(t, query, m, chunks); got != want {
			t.Errorf("%s finds %s, want %s", query, got, want)
		}
	}
}
