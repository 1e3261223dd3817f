package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/integration/corpus"
)

const partitions = 6

// fields covers packages, a service's log and an access log. It has one field of each type, and text fields with and
// without positions.
const fields = corpus.PackageFields + "," + corpus.JSONFields + ",client:ip,request:text(positions=true),ok:boolean,seconds:double,_value:text"

var kinds = func() brute.Kinds {
	config, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: fields})
	if err != nil {
		panic(err)
	}
	kinds := brute.Kinds{}
	for _, f := range config.Fields {
		kinds[f.Path] = f.Kind
	}
	return kinds
}()

// apart is the number of seconds between two records, chosen so that a few thousand records span weeks.
const apart = 97

// records are the packages, each followed by a line of a service, of a web server or of a daemon.
func records(packages []corpus.Package) (all []*kgo.Record) {
	add := func(key string, value []byte) {
		r := &kgo.Record{Partition: int32(len(all) % partitions), Timestamp: corpus.LineTime(len(all) * apart), Value: value}
		if key != "" {
			r.Key = []byte(key)
		}
		all = append(all, r)
	}
	for i := range packages {
		add(packages[i].Name, packages[i].JSON())
		switch line := i * apart; i % 3 {
		case 0:
			add("", corpus.JSONLine(line))
		case 1:
			add(fmt.Sprint("web-", i%7), accessLine(line))
		default:
			add("", corpus.TextLine(line))
		}
	}
	return all
}

// accessLine is what a web server logs about a request.
func accessLine(i int) []byte {
	status := []int{200, 200, 200, 304, 404, 500}[i%6]
	return fmt.Appendf(nil, `{"client":"10.%d.%d.%d","request":"%s /%s/page-%d.html HTTP/1.1","status":%d,"ok":%t,"seconds":%d.%03d}`,
		i%3, i/3%16, i%251, []string{"GET", "HEAD", "POST"}[i%3], []string{"doc", "download", "news", "search"}[i%4], i%400, status, status < 400, i%3, i%1000)
}

// modelOf builds the model from the records in the log.
func modelOf(t *testing.T, log []*kgo.Record) *brute.Model {
	m := &brute.Model{}
	for _, r := range log {
		read := &brute.Record{Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: string(r.Key), Kinds: kinds}
		if bytes.HasPrefix(r.Value, []byte("{")) {
			in := json.NewDecoder(bytes.NewReader(r.Value))
			in.UseNumber()
			if err := in.Decode(&read.Doc); err != nil {
				t.Fatal(err)
			}
		} else {
			read.Doc = string(r.Value)
		}
		m.Indexed = append(m.Indexed, read)
	}
	return m
}

// valueOf returns a record's value at a path: a string, a number, a bool, or the first element of a list. It returns nil
// if there is none.
func valueOf(r *brute.Record, path string) any {
	value := r.Doc
	for name := range strings.SplitSeq(path, ".") {
		object, ok := value.(map[string]any)
		if !ok {
			return nil
		}
		value = object[name]
	}
	if list, ok := value.([]any); ok {
		return list[0]
	}
	return value
}
