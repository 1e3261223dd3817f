package corpus

import (
	"fmt"
	"time"
)

// linesBegin is in the past on any machine, because a broker rejects records from the future.
var linesBegin = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// LineTime returns the timestamp of line i, which is one second after the previous line.
func LineTime(i int) time.Time { return linesBegin.Add(time.Duration(i) * time.Second) }

// JSONFields are the seven fields of JSONLine, as a topic's search.fields.
const JSONFields = "level:keyword,service:keyword,msg:text,latency_ms:long,status:long,ts:date,user.id:keyword"

// JSONLineBytes is the length of every JSONLine.
const JSONLineBytes = 284

// JSONLine is what a service logs about a request.
func JSONLine(i int) []byte {
	return fmt.Appendf(nil, `{"level":"%s","service":"checkout-%03d","msg":"%s request %08x took longer than expected while talking to upstream `+
		`payment-gateway, retrying with backoff after connection reset by peer","latency_ms":%05d,"status":%d,"ts":"%s","user":{"id":"u-%08d"}}`,
		[]string{"info", "warn"}[i&1], i%40, []string{"POST", "HEAD"}[i&1], scatter(i), i*7919%90000+10000, 200+i%300,
		LineTime(i).Add(time.Duration(i%1000)*time.Millisecond).Format("2006-01-02T15:04:05.000Z"), i*31337%100000000)
}

// TextLine is a line as the daemons of a machine write them.
func TextLine(i int) []byte {
	h := scatter(i)
	head := fmt.Sprintf("%s node%02d ", LineTime(i).Format(time.Stamp), h%16)
	switch h >> 8 % 4 {
	case 0:
		return fmt.Appendf(nil, "%ssshd[%d]: Failed password for invalid user %s from 10.%d.%d.%d port %d ssh2",
			head, h%32768, []string{"admin", "oracle", "test", "postgres"}[h>>4%4], h>>3&255, h>>11&255, h>>19&255, 1024+h%60000)
	case 1:
		return fmt.Appendf(nil, "%skernel: [%d.%06d] eth0: link is up, 1000 Mbps, full duplex, flow control rx/tx", head, i, h%1000000)
	case 2:
		return fmt.Appendf(nil, "%snginx[%d]: GET /api/v1/orders/%d HTTP/1.1 %d %d upstream response time 0.%03d",
			head, h%32768, h%1000000, 200+h%5*100, h%50000, h%1000)
	}
	return fmt.Appendf(nil, "%ssystemd[1]: Started Session %d of user %s.", head, h%100000, []string{"root", "deploy", "www"}[h>>4%3])
}

// scatter is a bijection on numbers below 2^32 that makes neighbors differ in all digits.
func scatter(i int) uint32 { return uint32(i) * 2654435761 }
