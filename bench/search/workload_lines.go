package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// weighted is a list of choices, in which each stands as often as its weight says.
type weighted[T any] []T

func (w weighted[T]) add(weight int, choice T) weighted[T] {
	return append(w, slices.Repeat([]T{choice}, weight)...)
}

func (w weighted[T]) pick(rng *rand.Rand) T { return w[rng.IntN(len(w))] }

// weigh reads a list such as "70 GET 30 POST".
func weigh(list string) (w weighted[string]) {
	for pair := range slices.Chunk(strings.Fields(list), 2) {
		weight := 0
		_, _ = fmt.Sscan(pair[0], &weight) // the lists are constants
		w = w.add(weight, pair[1])
	}
	return w
}

// statement is a log statement. Its text has placeholders such as {ip}.
type statement struct {
	level  string
	status int
	text   string
}

var (
	traceServices = weigh("35 gateway 20 checkout 20 catalog 10 payments 10 auth 5 mailer")
	traceMethods  = weigh("70 GET 22 POST 5 PUT 3 DELETE")
	traceRegions  = weigh("1 eu-west 1 eu-north 1 us-east")
	traceTables   = weigh("1 orders 1 users 1 products 1 invoices 1 stock")
	traceRoutes   = weigh(`18 /api/v1/products 20 /api/v1/products/{n} 12 /api/v1/cart 8 /api/v1/cart/items
		10 /api/v1/orders/{n} 7 /api/v1/orders 6 /api/v1/search 5 /auth/token 4 /healthz 4 /api/v1/users/{n}/profile
		3 /static/app.js 2 /api/v2/payments 1 /auth/logout`)
	statements = weighted[statement]{}.
			add(34, statement{"info", 200, "request completed for {ip} in {ms} ms with {n} bytes sent to the client"}).
			add(14, statement{"info", 200, "cache hit for key product:{n}:{region} with {small} seconds left to live"}).
			add(8, statement{"info", 201, "order ORD-{n} created for user {user} with {small} items in the basket"}).
			add(14, statement{"debug", 200, "query on table {table} returned {small} rows after {ms} ms using pool main"}).
			add(8, statement{"info", 200, "session {sid} refreshed for user {user} from {ip}"}).
			add(7, statement{"info", 202, "published event {table}.updated to partition {small} at offset {n}"}).
			add(4, statement{"warn", 404, "no such resource {path} requested by {ip}, sending the default page"}).
			add(3, statement{"warn", 429, "rate limit exceeded for user {user}, retry after {small} seconds"}).
			add(3, statement{"warn", 200, "slow query on table {table} took {ms} ms, the threshold is 250 ms"}).
			add(2, statement{"error", 502, "upstream {ip}:8443 failed: connection reset by peer, attempt {small} of 50"}).
			add(2, statement{"error", 504, "timeout while waiting for connection from pool after {ms} ms"}).
			add(1, statement{"error", 500, "unhandled PaymentDeclinedException for order ORD-{n} at Gateway.java:{small}"})
)

// trace is a request, which logs one to six lines that lie close together.
type trace struct {
	id, ip, path, method, region string
	user, left                   int
}

// traceID returns the id of the trace with a number.
func traceID(number int) string {
	rng := rand.New(rand.NewPCG(7, uint64(number)))
	return fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64())
}

// tracer generates lines of about 400 bytes and 14 fields, with ids, addresses and paths in their messages. Users,
// addresses and paths are skewed. The same times always give the same lines.
type tracer struct {
	rng    *rand.Rand
	open   []*trace
	traces int // begun so far
}

func newTracer() *tracer { return &tracer{rng: rand.New(rand.NewPCG(6, 6))} }

// next returns the next line, which is logged up to 40 ms after a time.
func (g *tracer) next(after time.Time) []byte { return g.nextTrace().line(g.rng, after) }

// nextTrace returns the trace that logs the next line.
func (g *tracer) nextTrace() *trace {
	rng := g.rng
	rare := func(n float64) int { return int(math.Pow(n, rng.Float64())) - 1 }
	if len(g.open) < 20 {
		address := uint32(rare(20_000)+1) * 2654435761
		g.open = append(g.open, &trace{
			id: traceID(g.traces), left: 1 + rng.IntN(6), user: 100_000 + rare(50_000),
			ip:     fmt.Sprintf("%d.%d.%d.%d", []int{10, 172, 192}[address%3], address>>24, address>>16&255, address>>8&255),
			path:   strings.ReplaceAll(traceRoutes.pick(rng), "{n}", fmt.Sprint(1000+rare(30_000))),
			method: traceMethods.pick(rng), region: traceRegions.pick(rng),
		})
		g.traces++
	}
	at := rng.IntN(len(g.open))
	t := g.open[at]
	t.left--
	if t.left == 0 {
		g.open = slices.Delete(g.open, at, at+1)
	}
	return t
}

// tracedLines returns the lines of six hours.
func tracedLines(total int) (lines [][]byte) {
	g := newTracer()
	for i := range total {
		lines = append(lines, g.next(logsBegin.Add(logsSpan/4/time.Duration(total)*time.Duration(i))))
	}
	return lines
}

// podName returns the name of one of the six pods of a service.
func podName(service string, number int) string {
	pod := uint64(slices.Index(traceServices, service)*6+number+1) * 0x9e3779b97f4a7c15
	return fmt.Sprintf("%s-%08x-%05x", service, pod>>32, pod&0xfffff)
}

// latency returns the milliseconds of a request.
func latency(rng *rand.Rand) int { return 1 + int(math.Exp(3.3+1.1*rng.NormFloat64())) }

// message fills in the placeholders of a statement.
func (t *trace) message(rng *rand.Rand, s statement, ms int) string {
	message := s.text
	for pair := range slices.Chunk([]any{
		"{ip}", t.ip, "{ms}", ms, "{n}", 1000 + rng.IntN(999_000), "{small}", 1 + rng.IntN(49), "{user}", t.user,
		"{path}", t.path, "{region}", t.region, "{table}", traceTables.pick(rng), "{sid}", fmt.Sprintf("%012x", rng.Uint64()>>16),
	}, 2) {
		if name := pair[0].(string); strings.Contains(message, name) {
			message = strings.ReplaceAll(message, name, fmt.Sprint(pair[1]))
		}
	}
	return message
}

func (t *trace) line(rng *rand.Rand, at time.Time) []byte {
	s, service, ms := statements.pick(rng), traceServices.pick(rng), latency(rng)
	pod := podName(service, rng.IntN(6))
	message := t.message(rng, s, ms)
	return fmt.Appendf(nil, `{"@timestamp":%q,"level":%q,"service":%q,"pod":%q,"region":%q,"trace_id":%q,`+
		`"span_id":"%016x","method":%q,"path":%q,"status":%d,"duration_ms":%d,"client_ip":%q,"user_id":%d,"message":%q}`,
		at.Add(time.Duration(rng.IntN(40e6))).Format("2006-01-02T15:04:05.000Z"), s.level, service, pod,
		t.region, t.id, rng.Uint64(), t.method, t.path, s.status, ms, t.ip, t.user, message)
}
