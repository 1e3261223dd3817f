package indexer

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// jsonLine is a log line of 284 bytes as JSON with seven fields, each one a little different.
func jsonLine(i int) []byte {
	return fmt.Appendf(nil, `{"level":"%s","service":"checkout-%03d","msg":"%s request %08x took longer than expected while talking to upstream `+
		`payment-gateway, retrying with backoff after connection reset by peer","latency_ms":%05d,"status":%d,"ts":"2026-01-01T%02d:%02d:%02d.%03dZ","user":{"id":"u-%08d"}}`,
		[]string{"info", "warn"}[i&1], i%40, []string{"POST", "PUT_"}[i%2], i*2654435761&0xffffffff, i*7919%90000+10000, 200+i%300,
		i/3600%24, i/60%60, i%60, i%1000, i*31337%100000000)
}

const jsonFields = "level:keyword,service:keyword,msg:text,latency_ms:long,status:long,ts:date,user.id:keyword"

func benchConfig(b *testing.B, fields string) mapping.Config {
	b.Helper()
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: fields, mapping.KeyKey: "false"})
	if err != nil {
		b.Fatal(err)
	}
	return config
}

// textLine is a line as daemons write them.
func textLine(i int) []byte {
	h := i * 2654435761 & 0xffffffff
	head := fmt.Sprintf("Jan %2d %02d:%02d:%02d node%02d ", 1+i/86400%28, i/3600%24, i/60%60, i%60, h%16)
	switch h >> 8 % 4 {
	case 0:
		return fmt.Appendf(nil, "%ssshd[%d]: Failed password for invalid user %s from 10.%d.%d.%d port %d ssh2",
			head, h%32768, []string{"admin", "oracle", "test", "postgres"}[h>>4%4], h>>3&255, h>>11&255, h>>19&255, 1024+h%60000)
	case 1:
		return fmt.Appendf(nil, "%skernel: [%d.%06d] eth0: link is up, 1000 Mbps, full duplex, flow control rx/tx", head, i, h%1000000)
	case 2:
		return fmt.Appendf(nil, "%snginx[%d]: GET /api/v1/orders/%d HTTP/1.1 %d %d upstream response time 0.%03d", head, h%32768, h%1000000, 200+h%5*100, h%50000, h%1000)
	}
	return fmt.Appendf(nil, "%ssystemd[1]: Started Session %d of user %s.", head, h%100000, []string{"root", "deploy", "www"}[h>>4%3])
}

// BenchmarkCatchUp measures building an index from a log: reading, indexing, writing, merging and sealing. Run it with
// GOGC=400, as the broker does.
func BenchmarkCatchUp(b *testing.B) {
	for _, c := range []struct {
		name, fields string
		line         func(int) []byte
	}{
		{"json", jsonFields, jsonLine},
		{"json by its words", "_value:text", jsonLine},
		{"json by default", "_value:text,*", jsonLine},
		{"lines", "_value:text", textLine},
	} {
		b.Run(c.name, func(b *testing.B) { benchmarkCatchUp(b, c.fields, c.line) })
	}
}

func benchmarkCatchUp(b *testing.B, fields string, line func(int) []byte) {
	w := newWorld(b, log.Config{})
	w.config = benchConfig(b, fields)
	records, n := 100_000, 0 // one chunk
	for i := 0; i < records; i += 500 {
		batch := make([]record.Record, 500)
		for j := range batch {
			batch[j] = record.Record{Timestamp: 1767225600000 + int64(i+j), Value: line(i + j)}
			n += len(batch[j].Value)
		}
		w.append(record.Spec{Codec: record.LZ4}, batch...)
	}
	if err := w.log.Roll(); err != nil { // so that the existing records are sealed
		b.Fatal(err)
	}
	end := w.append(record.Spec{}, text("the next segment")...)
	var used time.Duration
	var size int64
	for b.Loop() {
		began := cpuTime()
		w.id.Topic[1]++ // an index of its own
		s := w.run(Settings{CPUPercent: 10_000})
		w.wait(s, end)
		size = eventually(b, func() (int64, error) {
			if st := s.Status(); s.index().Unsealed() == 0 && st.IndexBytes > 0 {
				return st.IndexBytes, nil
			}
			return 0, errors.New("the chunk is not sealed")
		})
		w.halt()
		used += cpuTime() - began
	}
	b.ReportMetric(float64(records*b.N)/used.Seconds(), "docs/cpu-s")
	b.ReportMetric(float64(size)/float64(n), "B/B")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkFresh is how long a record takes from its acknowledgment until it is found, at 2,000 records a second and with
// the default share of the CPU.
func BenchmarkFresh(b *testing.B) {
	const rate, seconds = 2000, 5
	for _, linger := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond} {
		b.Run(fmt.Sprintf("linger=%v", linger), func(b *testing.B) {
			w := newWorld(b, log.Config{})
			w.config = benchConfig(b, jsonFields)
			w.config.Linger = linger
			s := w.run(Settings{})
			var ages []time.Duration
			began := cpuTime()
			for b.Loop() {
				ages = append(ages, w.ages(s, rate, seconds*rate)...)
			}
			slices.Sort(ages)
			b.ReportMetric(float64(ages[len(ages)/2].Microseconds())/1000, "p50-ms")
			b.ReportMetric(float64(ages[len(ages)*99/100].Microseconds())/1000, "p99-ms")
			b.ReportMetric((cpuTime()-began).Seconds()/float64(seconds*b.N), "cores")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// ages appends n records one by one, and returns how long each of them took to be found.
func (w *world) ages(s *Shard, rate, n int) []time.Duration {
	first := w.log.EndOffset()
	acked, ages := make([]atomic.Int64, n), make([]time.Duration, 0, n)
	began := time.Now()
	var producer sync.WaitGroup
	producer.Go(func() {
		for i := range n {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(rate))))
			acked[i].Store(int64(time.Since(began)))
			w.append(record.Spec{}, record.Record{Timestamp: time.Now().UnixMilli(), Value: jsonLine(i)})
		}
	})
	for len(ages) < n {
		w.wait(s, first+int64(len(ages))+1)
		now, to := time.Since(began), s.index().Next()
		for first+int64(len(ages)) < to {
			ages = append(ages, now-time.Duration(acked[len(ages)].Load()))
		}
	}
	producer.Wait()
	return ages
}
