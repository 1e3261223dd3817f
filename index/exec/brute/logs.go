package brute

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
)

// LogFields maps the fields of LogLines. Without it, the searches of LogSearch must have the same results.
const LogFields = "@timestamp:date,message:text,level:keyword,pod:keyword,namespace:keyword,node:keyword,cluster:keyword," +
	"user:keyword,trace:keyword,tags:keyword,error.code:keyword,seq:long,status:long,ms:long,load:double,_value:text"

var logKinds = func() Kinds {
	kinds := Kinds{
		"@timestamp": mapping.Date, "message": mapping.Text, "seq": mapping.Long, "status": mapping.Long, "ms": mapping.Long,
		"load": mapping.Double,
	}
	for _, name := range strings.Fields("message level pod namespace node cluster user trace tags error.code") {
		kinds[name+keywordSuffix] = mapping.Keyword
	}
	return kinds
}()

// Line is the Doc of a record that is text instead of JSON.
type Line string

// logStart is the time of the first line. No clock changes in the following weeks.
var logStart = time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)

var logWords = strings.Fields(`payment payload paid failed failure retry order request read reset connection timeout timer user
	cache disk full slow query worker started stopped for of by the to in`)

// LogLines generates the records of one partition as they occur in a log. Messages come in bursts, and a pod stays busy for a
// while. Some fields follow from the pod, some are sorted or constant, and some occur only now and then. users bounds the
// values of the field user.
func LogLines(rng *rand.Rand, n, users int) []*Record {
	runs := func(choices int) []int { return Runs(rng, n, choices, max(1, n/pick(rng, 3, 8, 30))) }
	statements := logStatements(rng)
	statement, pod, user, status := runs(len(statements)), runs(24), runs(users), runs(5)
	tags, code, shape, pace := runs(7), runs(12), runs(12), runs(4)
	records, at := make([]*Record, n), logStart
	for i := range records {
		at = at.Add([]time.Duration{0, time.Millisecond, 40 * time.Millisecond, 3 * time.Second}[pace[i]])
		written := at
		if shape[i] == 0 && rng.IntN(20) == 0 {
			written = at.Add(-time.Duration(rng.IntN(3600)) * time.Second) // it has arrived late
		}
		message := statements[statement[i]](i)
		doc := map[string]any{
			"@timestamp": written.Format("2006-01-02T15:04:05.000Z"), "message": message, "seq": i, "cluster": "prod",
			"level": []string{"info", "info", "warn", "error"}[statement[i]%4], "status": []int{200, 201, 404, 500, 503}[status[i]],
			"pod": fmt.Sprint("pod-", pod[i]), "namespace": []string{"shop", "bank", "infra"}[pod[i]%3], "node": fmt.Sprint("node-", pod[i]%5),
			"user": fmt.Sprint("u", user[i]), "ms": Length(rng, 2000), "load": float64(i/700%9) + 0.25,
		}
		if tags[i] > 1 {
			doc["tags"] = []string{"blue", "canary", "eu", "green", "us", "spot"}[tags[i]-2:][:1+tags[i]%2*(1-tags[i]/6)]
		}
		if code[i] < 4 {
			doc["error"] = map[string]any{"code": fmt.Sprint("E", code[i])}
		}
		records[i] = &Record{Offset: int64(i), Timestamp: written.UnixMilli(), Doc: doc, Kinds: logKinds}
		switch shape[i] {
		case 1, 2:
			doc["trace"] = fmt.Sprintf("a%015x", rng.Uint64()>>4)
		case 3:
			delete(doc, "ms")
			delete(doc, "user")
		case 4:
			records[i].Doc = Line(message)
		}
	}
	return records
}

// logStatements returns functions that each write one kind of message, given the number of its line. They share their words.
func logStatements(rng *rand.Rand) (statements []func(line int) string) {
	words := func(n int) string {
		some := make([]string, n)
		for i := range some {
			some[i] = pick(rng, logWords...)
		}
		return strings.Join(some, " ")
	}
	frames := []string{words(4), words(3) + " 7", words(5), words(3), words(4)}
	variables := []func(line int) string{
		func(int) string { return "" },
		func(line int) string { return fmt.Sprint(" ", line) },
		func(line int) string { return fmt.Sprint(" ", line, " ms") },
		func(int) string { return fmt.Sprint(" ", rng.IntN(4)) },
		func(int) string { return fmt.Sprintf(" b%011x", rng.Uint64()>>20) },
		func(line int) string { return fmt.Sprintf(" %d %d W%d 7 %[2]d 7", line/100, rng.IntN(9), line%3) },
		func(line int) string { return fmt.Sprintf(` "%s %d" "%s"`, frames[line%5], line%7, frames[line%3]) },
	}
	for range 14 {
		before, variable, after := words(2+rng.IntN(4)), pick(rng, variables...), pick(rng, "", " "+words(1+rng.IntN(3)))
		statements = append(statements, func(line int) string { return before + variable(line) + after })
	}
	stack := strings.Repeat(" at "+words(3), 20)
	return append(statements,
		func(int) string { return words(2 + rng.IntN(10)) }, // prose
		func(line int) string { return fmt.Sprint("Failure in worker ", line%50, stack) },
		func(line int) string {
			trace := "Failure of an order"
			for range 1 + rng.IntN(12) {
				trace += fmt.Sprint("\n\tat ", pick(rng, frames...), " ", rng.IntN(30))
			}
			return trace
		},
	)
}
