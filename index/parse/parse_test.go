package parse

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var produced = time.Date(2026, 2, 1, 12, 0, 0, 0, time.UTC).UnixMilli()

const (
	accessLine = `10.0.0.1 - ann [31/Jan/2026:12:00:00 +0100] "GET /cart?id=7 HTTP/1.1" 200 512 "https://example.org/" "curl/8.5.0"`
	accessHead = `{"client":"10.0.0.1","time":"31/Jan/2026:12:00:00 +0100",`
	accessTime = `10.0.0.1 - - [31/Jan/2026:12:00:00 +0100] `
)

// examples have a rule, a record, and its fields followed by the names of what does not fit.
var examples = [][3]string{
	{"_value:combined", accessLine, `{"client":"10.0.0.1","user":"ann","time":"31/Jan/2026:12:00:00 +0100","method":"GET","path":"/cart",` +
		`"query":"id=7","status":200,"bytes":512,"referrer":"https://example.org/","agent":"curl/8.5.0"}`},
	{"_value:combined", accessTime + `"GET / HTTP/1.0" 304 -` + "\r\n", accessHead + `"method":"GET","path":"/","status":304}`},
	{"_value:combined", accessTime + `"\x16\x03 \x01" 400 0 "-" "-" "-"`, accessHead + `"request":"\\x16\\x03 \\x01","status":400,"bytes":0}`},
	{"_value:combined", accessTime + `"" 400 0 "-" "a \"b\" \\"`, accessHead + `"status":400,"bytes":0,"agent":"a \\\"b\\\" \\\\"}`},
	{"_value:combined,rest:logfmt", accessTime + `"GET /a b HTTP/2.0" 500 1 "-" "-" rt=0.25`,
		accessHead + `"method":"GET","path":"/a b","status":500,"bytes":1,"rest":"rt=0.25","rt":0.25}`},
	{"_value:combined", `::1 - a [b] c [31/Jan/2026:12:00:00 +0100] "GET /" 401 1`,
		`{"client":"::1","user":"a [b] c","time":"31/Jan/2026:12:00:00 +0100","method":"GET","path":"/","status":401,"bytes":1}`},
	{"_value:combined", "2026/01/31 12:00:00 [error] 7#7: no upstream", "_value"},
	{"_value:combined", "example.org:443 " + accessTime + `"GET /" 200 1`, `{"vhost":"example.org",` + accessHead[1:] + `"method":"GET","path":"/","status":200,"bytes":1}`},
	{"_value:combined", `{"status":200}`, ""},

	{"_value:logfmt", `12:00 INFO "a b=c" level=info msg="paid \"7\"\u00e9" url=/cart?id=7 ms=12 v=1.10 id=007 q="5" none= tag=a tag=b`,
		`{"level":"info","msg":"paid \"7\"\u00e9","url":"/cart?id=7","ms":12,"v":1.10,"id":"007","q":"5","none":"","tag":["a","b"]}`},
	{"value:logfmt", `path="C:\dir \"x\"" value=1 cut="off`, `{"path":"C:\\dir \"x\"","parsed.value":1,"cut":"off"}`},
	{"_value:logfmt", `a=1m2.5s b="250µs" c=5m d="\x1b\n"`, `{"a":"1m2.5s","a.ms":62500,"b":"250µs","b.ms":0.25,"c":"5m","d":"\u001b\n"}`},
	{"_value:logfmt", "no pairs, only = prose", "_value"},
	{"log:logfmt", `{"log":"level=warn time=1 log=x\n","time":"t"}`, `{"level":"warn","parsed.time":1,"parsed.log":"x"}`},
	{"k.log:logfmt", `{"k":{"log":"k=1 k.log=2 k.x=3"}}`, `{"parsed.k":1,"parsed.k.log":2,"k.x":3}`},
	{"log:logfmt", `{"log":7}`, ""},

	{"log:json", `{"log":"{\"log\":{\"level\":\"info\"},\"a\":{\"b\":[1]},\"stream\":1}\n","stream":"stdout"}`, `{"parsed.log":{"level":"info"},"a":{"b":[1]},"parsed.stream":1}`},
	{"message:syslog,parsed.message:logfmt", `{"message":"Jan 31 12:00:00 h p: a=1","host":{"name":"x"},"time":1,"parsed.time":2}`,
		`{"parsed.host":"h","program":"p","parsed.message":"a=1","a":1}`},
	{"log:json,req.line:logfmt", `{"log":"{\"req\":{\"line\":\"a=1\"}}"}`, `{"req":{"line":"a=1"},"a":1}`},
	{"log:json,log:logfmt", `{"log":"a=1"}`, `{"a":1}`},
	{"log:json", `{"log":"{\"a\":1} and more"}`, "log"},

	{"_value:cri,log:json", `2026-01-31T12:00:00.123456789Z stdout F {"time":1,"msg":"up"}`, `{"stream":"stdout","log":"{\"time\":1,\"msg\":\"up\"}","time":1,"msg":"up"}`},
	{"_value:cri,log:logfmt", `2026-01-31T12:00:00+01:00 stderr P  at x`, `{"time":"2026-01-31T12:00:00+01:00","stream":"stderr","partial":true,"log":" at x"} log`},
	{"_value:cri", `2026-01-31T12:00:00Z stdout F`, `{"time":"2026-01-31T12:00:00Z","stream":"stdout","log":""}`},

	{"_value:syslog", `<38>1 2026-01-31T12:00:00Z web-1 sshd 812 - [o@1 ip="10.0.0.1" n="a\]"][m] ` + "\uFEFFFailed",
		`{"facility":"auth","severity":"info","time":"2026-01-31T12:00:00Z","host":"web-1","program":"sshd","pid":812,"sd.o@1.ip":"10.0.0.1","sd.o@1.n":"a]","message":"Failed"}`},
	{"_value:syslog", `<0>1 - - - - - -`, `{"facility":"kern","severity":"emerg"}`},
	{"_value:syslog", `<13>Feb  1 11:00:00 cron: run`, `{"facility":"user","severity":"notice","time":"2026-02-01T11:00:00","program":"cron","message":"run"}`},
	{"_value:syslog", `Dec 31 23:59:59.5 web-1 last message repeated`, `{"time":"2025-12-31T23:59:59.5","host":"web-1","message":"last message repeated"}`},
	{"_value:syslog", `Feb 29 00:00:00 h p[x]: m`, `{"time":"2024-02-29T00:00:00","host":"h","program":"p","pid":"x","message":"m"}`},
	{"_value:syslog", `2026-01-31T12:00:00.1+01:00 web-1 postfix/smtp[8]: sent`,
		`{"time":"2026-01-31T12:00:00.1+01:00","host":"web-1","program":"postfix/smtp","pid":8,"message":"sent"}`},
	{"_value:syslog", `2026-01-31T12:00:00.156131+00:00 vm app[7] up`, `{"time":"2026-01-31T12:00:00.156131+00:00","host":"vm","program":"app","pid":7,"message":"up"}`},
	{"_value:syslog", `2026-01-31T12:00:00.156131+00:00 vm app is up`, `{"time":"2026-01-31T12:00:00.156131+00:00","host":"vm","message":"app is up"}`},
	{"_value:syslog", `2026-01-31T12:00:00.156131+00:00 INFO app is up`, "_value"},
	{"_value:syslog", `2026-01-31T12:00:00Z INFO started the server`, "_value"},

	{"_value:dissect(%{time} %{+time} [%{level->} ] %{?x} %{*k}=%{&k}, (%{[a][b]}) %{})", "2026-01-31 12:00 [INFO ] x n=1, (y) z",
		`{"time":"2026-01-31 12:00","level":"INFO","n":"1","a.b":"y"}`},
	{"_value:dissect(%{+n/2}-%{+n/1} %{a->} %{b}),b:dissect(%{b}.)", "x-y 1   2.3", `{"n":"y x","a":"1","b":"2"}`},
	{"_value:dissect([%{a}])", "[open", "_value"},

	{"_value:grok(from %{IP:[source][ip]} port %{INT:port:int})", "Failed from ::1 port 022 ssh2", `{"source.ip":"::1","port":22}`},
	{"_value:grok(%{GREEDYDATA}%{NUMBER:ms:float}ms .*%{IP:ip})", "took 123.50ms 192.168.0.1", `{"ms":123.5,"ip":"192.168.0.1"}`},
	{"_value:grok(^%{WORD:m} %{URIPATH:p}$), _value:grok((?<all>^G.*))", "GET /", `{"m":"GET","p":"/","all":"GET /"}`},
	{"_value:grok(%{WORD:u} from %{IP:ip}.* (?<id>\\h+)\\Z)", "müller from ::ffff:10.0.0.12 a7\n", `{"u":"müller","ip":"::ffff:10.0.0.12","id":"a7"}`},
	{"_value:grok((?m)^E (?<trace>.*))", "E a\n b", `{"trace":"a\n b"}`},
	{"_value:grok((?<=id=)(?<id>\\w+)(?!\\w|,)|(?>a+)(?<never>a))", "aaa id=ab, id=größe", `{"id":"gr"}`},
	{"_value:grok(%{COMBINEDAPACHELOG})", accessLine, `{"source.address":"10.0.0.1","user.name":"ann","timestamp":"31/Jan/2026:12:00:00 +0100",` +
		`"http.request.method":"GET","url.original":"/cart?id=7","http.version":"1.1","http.response.status_code":200,"http.response.body.size":512,` +
		`"http.request.referrer":"https://example.org/","user_agent.original":"curl/8.5.0"}`},
	{"_value:grok(^(?<a>(a+)+)b)", strings.Repeat("a", 500), "_value"},
}

func compile(t testing.TB, rule string) *Rules {
	t.Helper()
	rules, err := Compile(rule)
	if err != nil {
		t.Fatalf("%s: %v", rule, err)
	}
	return rules
}

func TestFormats(t *testing.T) {
	for _, e := range examples {
		r := compile(t, e[0]).NewParser("", time.UTC).Parse([]byte(e[1]), true, produced)
		if got := strings.TrimSpace(string(r.JSON()) + " " + strings.Join(r.Unparsed, " ")); got != e[2] {
			t.Errorf("%s on %.200s\n got %s\nwant %s", e[0], e[1], got, e[2])
		}
	}
}

func TestTimeField(t *testing.T) {
	berlin, _ := timetext.Zone("Europe/Berlin")
	for record, want := range map[string]string{
		`{"at":{"time":1769860800}}`: "2026-01-31T12:00:00Z", `{"at.time":"2026\/01\/31"}`: "2026-01-30T23:00:00Z local",
		`at.time="Jan 31 12:00:00"`: "2026-01-31T11:00:00Z local", `at.time="Sat Jul 04 12:00:00.5 2026"`: "2026-07-04T10:00:00.5Z local",
		`at.time="31-Jan-2026 12:00:00.123"`: "2026-01-31T11:00:00.123Z local", `at.time=2026-01-31T12:00:00Z`: "2026-01-31T12:00:00Z",
		`at.time="2026-10-25 02:30:00 CEST"`: "2026-10-25T00:30:00Z", `at.time="2026-10-25 02:30:00 CET"`: "2026-10-25T01:30:00Z",
		`at.time="2026-01-31 12:00:00 EST"`: "unreadable", `at.time=0.25`: "unreadable", `at.time=2026`: "unreadable",
		`at.time=20270108120000`: "unreadable", `{"at":{"time":null}}`: "", `{"time":1}`: "",
	} {
		got := ""
		switch found := compile(t, "_value:logfmt").NewParser("at.time", berlin).Parse([]byte(record), true, produced).Time; {
		case found.Local:
			got = found.At.UTC().Format(time.RFC3339Nano) + " local"
		case !found.At.IsZero():
			got = found.At.UTC().Format(time.RFC3339Nano)
		case found.Found:
			got = "unreadable"
		}
		if got != want {
			t.Errorf("%s has the time %q, want %q", record, got, want)
		}
	}
}

// A line with any prefix is not an access log, or its client would be a part of that prefix.
func TestCombinedTakesNoPrefix(t *testing.T) {
	p := compile(t, "_value:combined").NewParser("", time.UTC)
	for _, prefix := range []string{
		"2026-01-31T12:00:00+00:00 vm nginx: ", "Jan 31 12:00:00 vm nginx: ", "<190>1 2026-01-31T12:00:00Z vm nginx - - - ", "<190>1 - - - - - - ",
		"web-1  | ", "1.2.3.4, ", "example.org ", " ",
	} {
		if r := p.Parse([]byte(prefix+accessLine), true, produced); r.Parsed {
			t.Errorf("%q gives %s", prefix, r.JSON())
		}
	}
}

func TestAMistakeHasItsPosition(t *testing.T) {
	for marked, reason := range map[string]string{ // ▸ precedes the mistake
		"▸combined":                             "FIELD:FORMAT",
		"größe:json, log:▸nginx":                `unknown format "nginx"`,
		"log:json▸(x)":                          "takes no pattern",
		"log:▸grok":                             "needs a pattern",
		"log:grok▸(%{IP:a}":                     "closing parenthesis",
		"log:grok(%{IP:a} ▸%{NOPE:b})":          "unknown pattern NOPE",
		"log:grok(%{IP:a} ▸%{INT:b:short})":     "unknown type",
		"log:grok(%{IP:a} ▸%{INT:b)":            "a reference is like",
		"log:grok((a) ▸(%{IP:a} x)":             "not closed",
		"log:grok(%{IP:a} ▸[a)":                 "not closed",
		"log:grok(%{IP:a}▸) x)":                 "closes no group",
		`log:grok(%{IP:a} \* a▸**)`:             "nested repetition",
		`log:grok(%{IP:a} [▸z-a])`:              "class range",
		`log:grok(%{IP:a}(a)▸\1)`:               "escape",
		`log:grok(%{IP:a}▸(?<=a+))`:             "fixed length",
		"log:grok(▸%{IP})":                      "names no field",
		`log:grok(▸(?<a>%{IP}{20}%{IP}{20}))`:   "too large",
		"a:json,b:grok(%{IP:a}),c:▸jason":       "unknown format",
		"log:dissect(%{a}▸%{b})":                "text between them",
		"log:dissect(%{a} ▸%{b c)":              "a key is like",
		"log:dissect(%{a} ▸%{&b})":              "needs a name",
		strings.Repeat("a:cri,", 16) + "▸a:cri": "16 steps",
	} {
		before, after, _ := strings.Cut(marked, "▸")
		_, err := Compile(before + after)
		want := fmt.Sprintf("at position %d: ", utf8.RuneCountInString(before)+1)
		if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: %v, want %s…%s", marked, err, want, reason)
		}
	}
}

func TestEveryReferenceCompiles(t *testing.T) {
	for name := range definitions() {
		if _, err := Compile("a:grok(%{" + name + ":b})"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWorkIsBounded(t *testing.T) {
	for rule, record := range map[string]string{
		"_value:grok((?<a>(?:.?){900}(?:.?){900})x)":                                  strings.Repeat("a", 1<<20),
		"_value:grok((?=(?:a*)*b)(?<a>a))":                                            strings.Repeat("a", 1000),
		"_value:grok(" + strings.Repeat("(?<a>", 50) + ".*" + strings.Repeat(")", 51): strings.Repeat("a", 1<<16),
		"_value:logfmt": strings.Repeat("a=1 ", maxFields+1),
		"_value:syslog": "<1>1 - - - - - [a" + strings.Repeat(` b="1"`, 1<<17) + "]",
	} {
		p := compile(t, rule).NewParser("", time.UTC)
		if r := p.Parse([]byte(record), true, 0); len(r.Fields) > 0 || len(r.Unparsed) != 1 {
			t.Errorf("%.40s: %d bytes of fields", rule, len(r.Fields))
		}
		if p.machine.steps < -maxInstructions || p.machine.bytes() > 32<<20 || len(p.members) > 2*maxFields {
			t.Errorf("%.40s: %d steps left, %d bytes", rule, p.machine.steps, p.machine.bytes())
		}
	}
	trace := "E " + strings.Repeat("\tat a.B(C.java:1)\n", 50_000) + "end"
	if r := compile(t, "_value:grok((?m)^E %{GREEDYDATA:trace})").NewParser("", time.UTC).Parse([]byte(trace), true, 0); !r.Parsed {
		t.Errorf("a stack trace of %d bytes does not fit", len(trace))
	}
}

func TestSuggest(t *testing.T) {
	for record, want := range map[string]string{
		accessLine: "_value:combined time",
		`{"log":"level=info msg=up\n","time":"2026-01-31T12:00:00Z"}`: "log:logfmt time",
		`2026-01-31T12:00:00Z stdout F {"msg":"up","level":"info"}`:   "_value:cri,log:json time",
		`Jan 31 12:00:00 web-1 sshd[8]: Failed password`:              "_value:syslog ",
		`Feb  1 11:59:00 web-1 sshd[8]: Failed password`:              "_value:syslog time",
		"Jan 31 12:00:00 vm nginx: " + accessLine:                     "_value:syslog,message:combined time",
		`2026-01-31 12:00:00.1 UTC [7] ann@shop FATAL:  no role`:      "_value:" + suggestedFormats[3] + " time",
		`2026/01/31 12:00:00 [error] 7#7: *1 no upstream`:             "_value:" + suggestedFormats[4] + " ",
		`2026-01-31 12:00:00,123 ERROR app: failed`:                   "_value:" + suggestedFormats[5] + " ",
		`the ratio x=2 is fine`:                                       " ",
	} {
		samples := []Sample{{[]byte(record), produced}, {[]byte("starting up"), produced}, {[]byte(record), produced}}
		rule, timeField := Suggest(samples, true)
		if got := rule + " " + timeField; got != want {
			t.Errorf("%s: %s, want %s", record, got, want)
		}
	}
}

// FuzzParse checks that any rule gives a JSON object without the record's own names, whatever a Parser has read before.
func FuzzParse(f *testing.F) {
	for _, e := range examples {
		f.Add(e[0], e[1])
	}
	testutil.Fuzz(f, func(t *testing.T, rule, record string) {
		rules, err := Compile(rule)
		if err != nil {
			if at := err.(*Error).Position; at < 1 || at > len(rule)+1 {
				t.Fatalf("position %d in %q", at, rule)
			}
			return
		}
		value := []byte(record)
		r := rules.NewParser("time", time.UTC).Parse(value, true, produced)
		used := rules.NewParser("time", time.UTC)
		used.Parse([]byte(accessLine), true, 0)
		if again := used.Parse(value, true, produced); fmt.Sprint(again) != fmt.Sprint(r) || string(value) != record {
			t.Fatalf("%s, and then %s", r.JSON(), again.JSON())
		}
		var fields, own map[string]json.RawMessage
		if err := json.Unmarshal(r.JSON(), &fields); len(r.Fields) > 0 && err != nil {
			t.Fatalf("%s: %v", r.JSON(), err)
		}
		if json.Unmarshal(value, &own) != nil {
			own = map[string]json.RawMessage{"value": nil}
		}
		for name := range own {
			if _, has := fields[name]; has && !strings.ContainsRune(name, utf8.RuneError) {
				t.Fatalf("%s replaces %s", r.JSON(), name)
			}
		}
	})
}

func BenchmarkParse(b *testing.B) {
	for name, e := range map[string][2]string{
		"combined": {"_value:combined", accessLine},
		"grok":     {"_value:grok(%{COMBINEDAPACHELOG})", accessLine},
		"syslog":   {"_value:syslog", "Jan 31 12:00:00 web-1 sshd[812]: Failed password for root from 10.0.0.1 port 4711 ssh2"},
		"logfmt":   {"log:logfmt", `{"log":"level=info msg=\"paid in full\" user=ann ms=12\n","stream":"stdout","time":"2026-01-31T12:00:00Z"}`},
	} {
		b.Run(name, func(b *testing.B) {
			p, value := compile(b, e[0]).NewParser("time", time.UTC), []byte(e[1])
			b.ReportAllocs()
			for b.Loop() {
				p.Parse(value, true, produced)
			}
		})
	}
}
