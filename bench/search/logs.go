package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"time"
)

// The log lines of the comparison with OpenSearch cover one day, however many there are.
var logsBegin = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

const logsSpan = 24 * time.Hour

var (
	services = []string{
		"gateway", "checkout", "catalog", "cart", "payments", "search", "accounts", "inventory", "shipping", "pricing",
		"reviews", "mailer", "billing", "fraud", "media", "sessions", "coupons", "returns", "reports", "audit",
	}
	resources = []string{"products", "orders", "carts", "users", "invoices", "shipments", "reviews", "coupons"}
	methods   = []string{"GET", "GET", "GET", "GET", "GET", "POST", "POST", "PUT", "DELETE"}
	agents    = []string{
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0",
		"Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15 Mobile/15E148",
		"Mozilla/5.0 (X11; Linux x86_64; rv:133.0) Gecko/20100101 Firefox/133.0",
		"okhttp/4.12.0", "curl/8.5.0", "Go-http-client/2.0",
	}
	// Each message takes a name and a number.
	events = []string{
		"cache miss for key %s/%d, loading from the database",
		"published event to queue %s with sequence %d",
		"query on table %s returned %d rows",
		"user session refreshed for %s, token expires in %d seconds",
		"scheduled job cleanup of %s finished and removed %d expired entries",
		"payment authorized by provider for %s, amount %d cents",
	}
	warnings = []string{
		"slow query on table %s took %d ms, consider adding an index",
		"retrying request to upstream %s after timeout, waiting %d ms",
		"connection pool of %s is nearly exhausted, %d requests waiting",
		"rate limit exceeded for client of %s, request %d rejected",
	}
	failures = []string{
		"failed to call upstream %s: connection reset by peer after %d ms",
		"failed to write to table %s: deadlock detected, transaction %d rolled back",
		"request to %s failed: context deadline exceeded after %d ms",
		"connection refused by %s on port %d, circuit breaker is open",
	}
	exceptions = []string{"SocketException", "SQLException", "TimeoutException", "IllegalStateException"}
	frames     = []string{"Controller", "Service", "Repository", "Client", "Filter", "Handler", "Pool", "Codec"}
)

// logLines generates what the services of a shop log: 60 % access logs, 30 % events, 8 % warnings and 2 % errors with a
// stack trace. The same total always gives the same lines.
type logLines struct {
	rng         *rand.Rand
	next, total int
}

func newLogLines(total int) *logLines {
	return &logLines{rng: rand.New(rand.NewPCG(3, 3)), total: total}
}

// skewed returns a number below n, small ones more often.
func skewed(rng *rand.Rand, n int) int {
	u := rng.Float64()
	return int(u * u * u * float64(n))
}

func pick(rng *rand.Rand, from []string) string { return from[skewed(rng, len(from))] }

// appendNext appends the next line, without a line break. Lines arrive up to two seconds out of order.
func (g *logLines) appendNext(out []byte) []byte {
	rng := g.rng
	at := logsBegin.Add(logsSpan/time.Duration(g.total)*time.Duration(g.next) + time.Duration(rng.IntN(2e9)))
	g.next++
	service := skewed(rng, len(services))
	pod := uint32(service*8+rng.IntN(8)+1) * 2654435761
	out = at.AppendFormat(append(out, `{"@timestamp":"`...), "2006-01-02T15:04:05.000Z")
	out = fmt.Appendf(out, `","service":"%s","host":"node-%02d","kubernetes":{"namespace":"shop","pod":"%s-%08x"},`+
		`"trace_id":"%016x%016x",`, services[service], pod%48, services[service], pod, rng.Uint64(), rng.Uint64())
	millis := math.Round(10*math.Exp(3+1.2*rng.NormFloat64())) / 10
	out = strconv.AppendFloat(append(out, `"duration_ms":`...), millis, 'f', 1, 64)
	switch kind := rng.IntN(100); {
	case kind < 60:
		out = g.appendAccess(out)
	case kind < 90:
		out = g.appendMessage(out, "info", events)
	case kind < 98:
		out = g.appendMessage(out, "warn", warnings)
	default:
		out = g.appendError(g.appendMessage(out, "error", failures), services[service])
	}
	return append(out, '}')
}

func (g *logLines) appendAccess(out []byte) []byte {
	rng := g.rng
	status := []int{200, 200, 200, 200, 201, 204, 304, 404, 400, 503}[skewed(rng, 10)]
	method, user := pick(rng, methods), skewed(rng, 200_000)
	path := fmt.Sprintf("/api/v1/%s/%d", pick(rng, resources), skewed(rng, 50_000))
	address := uint32(user) * 2654435761
	return fmt.Appendf(out, `,"level":"info","message":"%s %s completed with status %d","http":{"method":"%[1]s",`+
		`"path":"%s","status":%d,"bytes":%d,"user_agent":"%s"},"client_ip":"10.%d.%d.%d","user_id":%d`,
		method, path, status, 200+skewed(rng, 60_000), agents[user%len(agents)],
		address>>24, address>>16&255, address>>8&255, user)
}

func (g *logLines) appendMessage(out []byte, level string, formats []string) []byte {
	out = fmt.Appendf(out, `,"level":"%s","message":"`, level)
	return append(fmt.Appendf(out, pick(g.rng, formats), pick(g.rng, resources), skewed(g.rng, 10_000)), '"')
}

func (g *logLines) appendError(out []byte, service string) []byte {
	out = fmt.Appendf(out, `,"error":{"type":"%s","stack_trace":"%[1]s: the call failed`, pick(g.rng, exceptions))
	for range 8 + g.rng.IntN(16) {
		out = fmt.Appendf(out, `\n\tat com.shop.%s.%s.invoke(%[2]s.java:%d)`,
			service, frames[g.rng.IntN(len(frames))], 20+g.rng.IntN(400))
	}
	return append(out, `"}`...)
}
