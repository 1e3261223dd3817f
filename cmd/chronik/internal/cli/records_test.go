package cli

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestJSONRoundTripLosesNothing(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "from", "--partitions", "1")...)
	ok(t, "", with("topic", "create", "to", "--partitions", "1")...)
	client, err := kgo.NewClient(kgo.SeedBrokers(flags[1]), kgo.DefaultProduceTopic("from"), kgo.ConsumeTopics("to"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	at := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	records := []*kgo.Record{
		{Key: []byte("k"), Value: []byte("two\nlines"), Timestamp: at},
		{Key: []byte("tombstone"), Timestamp: at},
		{Key: []byte{}, Value: []byte{}, Timestamp: at},
		{Value: []byte("\xff\x00"), Timestamp: at, Headers: []kgo.RecordHeader{
			{Key: "via", Value: []byte("1")}, {Key: "via", Value: []byte("2")}, {Key: "null"}, {Key: "\xfe", Value: []byte("\xff")},
		}},
	}
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	ok(t, ok(t, "", with("consume", "from", "--json")...), with("produce", "to", "--input", "json")...)
	var copies []*kgo.Record
	for len(copies) < len(records) {
		copies = append(copies, client.PollFetches(t.Context()).Records()...)
	}
	for i, want := range records {
		got := copies[i]
		if !reflect.DeepEqual([][]byte{got.Key, got.Value}, [][]byte{want.Key, want.Value}) || !got.Timestamp.Equal(at) ||
			len(want.Headers)+len(got.Headers) > 0 && !reflect.DeepEqual(got.Headers, want.Headers) {
			t.Errorf("record %d: %+v, want %+v", i, got, want)
		}
	}
	if r := command(t, `{"level":"warn"}`, with("produce", "to", "--input", "json")...); r.code != 1 || !strings.Contains(r.stderr, "line 1") {
		t.Errorf("other JSON: %+v", r)
	}
	ok(t, "k:\n", with("produce", "flags", "--key-separator", ":", "--tombstones", "-H", "h=\xff")...)
	if got := ok(t, "", with("consume", "flags", "--json")...); !strings.Contains(got, `"value":null`) || !strings.Contains(got, `"value":"/w=="`) {
		t.Errorf("a tombstone with a binary header: %s", got)
	}
}

func TestConsumeRangesAndDeleteRecords(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t", "--partitions", "2")...)
	first := time.Now().Add(-time.Hour).Truncate(time.Second)
	minute := func(i int) string { return first.Add(time.Duration(i) * time.Minute).Format(time.RFC3339) }
	var in strings.Builder
	for i := range 10 { // partition 1 has 3, 6 and 9
		fmt.Fprintf(&in, `{"partition":%d,"timestamp":%q,"value":"%d"}`+"\n", min(i, 1-min(i%3, 1)), minute(i), i)
	}
	ok(t, in.String(), with("produce", "t", "--input", "json")...)
	prints := func(want string, args ...string) {
		t.Helper()
		got := ok(t, "", with(append([]string{"consume", "t", "--format", "%v"}, args...)...)...)
		if len(got) != len(want) || strings.Trim(got, want) != "" { // partitions come in any order
			t.Errorf("%v: %q, want %q", args, got, want)
		}
	}
	prints("789", "--tail", "3")
	prints("0123456789", "--tail", "100")
	prints("69", "--tail", "2", "--partition", "1")
	prints("0123", "--to", minute(4))
	prints("234", "--from", minute(2), "--to", minute(5))
	prints("34", "--tail", "2", "--to", minute(5))
	prints("36", "--partition", "1", "--to", "2")

	ok(t, "", with("topic", "delete-records", "t", "--before", minute(5), "--dry-run")...)
	prints("0123456789")
	ok(t, "", with("topic", "delete-records", "t", "--before", minute(5))...)
	prints("56789")

	ok(t, "", with("consume", "t", "--group", "g")...)
	ok(t, "", with("group", "reset", "g", "--all-topics", "--to", "earliest", "--dry-run")...)
	ok(t, "", with("group", "reset", "g", "--topic", "t", "--partition", "1", "--to", "earliest")...)
	prints("69", "--group", "g")
}

func TestCommandsSayWhatTheyDoNotKeep(t *testing.T) {
	_, flags := node(t)
	ok(t, "", append(strings.Fields("topic create t -p 2"), flags...)...)
	ok(t, "", append(strings.Fields("topic create keyed -c search.enable=true -c search.format=none"), flags...)...)
	for _, step := range [][3]string{
		{"a,b\n,\n1,2\n", "produce t --input csv", "cells are empty were skipped"},
		{"a\n\"\"\n1\n", "produce t --input csv", "cells are empty were skipped"},
		{"a\n\"\"\n\"1\r\n2\"\n", "produce t --input csv", "without a carriage return"},
		{"a,b\n1,2\nb,a\n2,1\n", "produce t --input csv", "another header row"},
		{"a,b\n1\n2,3,4", "produce t --input csv", "fewer cells"},
		{"a\tb\n\"x\t1\ny\"\t2\n", "produce t --input csv", "joined several lines"},
		{`{"a":1}{"a":2}`, "produce t", "Line 1 starts as JSON"},
		{`{"a":1}` + "\n" + `{"a":NaN}`, "produce t", "Line 2 starts as JSON"},
		{`{"key":"k"}`, "produce t --input json", "became tombstones"},
		{`{"key":"k","partition":0}` + "\n" + `{"key":"k","partition":1}`, "produce t --input json", "placed by their partition numbers"},
		{`{"key":"k","timestamp":"2263-01-01T00:00:00Z"}`, "produce t --input json", "after 2262"},
		{`{"key":"7","headers":{"__key_schema_id":"x"}}`, "produce t --input json", "add --key-schema"},
		{"{}\n\ufeff{}\n", "produce joined -p 0", "Produced 2"},
		{"", "consume joined --format [%v]", "[{}][{}]"},
		{`"string"`, "schema register k -", "with id 1"},
		{"u1:x\nu2:y\n", "produce keyed --key-separator : --key-schema k", "Produced 2"},
		{"", "consume keyed --decode --json", "add --key-schema"},
		{"", "consume keyed --decode --format [%k]", "[u2]"},
		{"", "topic erase keyed u1", "only keys with exactly these bytes"},
		{"", "topic create forms -c search.enable=true -c cleanup.policy=compact -c max.compaction.lag.ms=60000", "Created"},
		{"u1:not-erased\n", "produce forms --key-separator :", "Produced 1"},
		{"", "topic erase forms --hex 0000000001047531", "the key 7531 decodes to the same text"},
		{"", "get forms u1", "not-erased"},
		{"u2:not-erased\n", "produce forms --key-separator : --key-schema k", "Produced 1"},
		{"", "topic erase forms u2", "the key 0000000001047532 has this text"},
		{"", "get forms u2", "not-erased"},
		{"", "topic erase forms --hex 0000000001047532", "tombstone"},
		{"", "topic erase forms u2", "the key 0000000001047532 has this text"}, // its tombstone may hide the values of other keys
		{"", "group alter prepared -c share.auto.offset.reset=earliest", "Altered"},
		{"", "consume t -g prepared", "has the configs of one"},
		{`{"key":"a\ud83d"}`, "produce t --input json", "surrogate"},
		{`{"key":"k","headers":{"a":"new"},"header_list":[{"key":"a","value":"old"}]}`, "produce t --input json", "differ"},
		{`{"topic":"t","key":"k","header_list":[{"key":"a","value":"removed"}]}`, "produce t --input json", "differ"},
		{"", "group reset q --share --topic t -p 0 --to earliest", "other partitions of topic t"},
		{"", "schema config k --compatibility none --mode read-only", "the compatibility was changed"},
		{`{"schemas":[]}`, "schema import -", "shows no schemas"},
	} {
		if r := command(t, step[0], append(strings.Fields(step[1]), flags...)...); !strings.Contains(r.stdout+r.stderr, step[2]) {
			t.Errorf("%s: %+v, want %q", step[1], r, step[2])
		}
	}
}
