package index

import (
	"bytes"
	"context"
	"errors"
	"net/url"
	"reflect"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// messages has one message of each type, with every field set.
func messages() []message {
	id := indexer.ID{Topic: uuid.ID{1, 2}, Partition: 3}
	fields := []mapping.Field{{Path: "a.b", Kind: mapping.Text, Analyzer: "en", Mixed: true}}
	return []message{
		&offering{id, 4}, &offered{[]byte("{}")}, &copied{[]byte{1}},
		&copying{id, chunk.Piece{Base: 1, File: "a.zap", Bytes: 2, CRC32: 1 << 31, At: 3}},
		&askingCommits{}, &commitReport{Commits: []indexer.Commit{{ID: id, LeaderEpoch: 1, LastStable: 2, Confirmed: true}}},
		&askingHidden{[]indexer.ID{id}}, &hidden{true},
		&done{}, &rebuilding{Topic: id.Topic}, &waited{All: true},
		&waiting{Left: time.Second, Offsets: []partitionOffset{{id, 7}}},
		&question{
			Now: 5, Left: time.Minute, Raw: dsl.Raw{Form: dsl.CountForm, Values: url.Values{"q": {"a&b", "c"}}, Body: []byte("{}")},
			Topics: []topicPart{{ID: id.Topic, Name: "t", Learned: fields, Partitions: []int32{0, 3}}}, Counting: true, Statistics: []byte{1}, Spare: true,
		},
		&finding{Parts: []finished{{Absent: true, Failure: "x", Skipped: true, End: 1, IndexedTo: 2, HighWatermark: 3, Lag: 4}}, Found: []byte{}, TimedOut: true},
		&billedFinding{finding{Parts: []finished{{End: 1}}, Found: []byte{}, work: 5}},
		&report{
			Shards: []shardReport{{id, indexer.Status{
				From: 1, IndexedTo: 2, HighWatermark: -3, Lag: 4, Active: true, Missing: []chunk.Range{{From: 5, End: 6}}, Chunks: 7, Docs: 8, IndexBytes: 9, InputBytes: 10,
				Degraded: true, Outdated: 11,
			}}}, Learned: []learnedFields{{id.Topic, fields}},
		},
		&report{Shards: []shardReport{{id, indexer.Status{Docs: 8}}}, Short: true},
		&reading{Parts: []offsets{{id, []int64{1, 1 << 60}}}, Values: true},
		&reads{Records: []readRecord{{1, mapping.Record{Offset: 1, Timestamp: -1, Value: []byte("v"), Headers: []mapping.Header{{Name: []byte("n")}}}}}, Next: 1, Offset: 2},
	}
}

func empty(m message) message { return reflect.New(reflect.TypeOf(m).Elem()).Interface().(message) }

func TestMessagesArriveAsTheyWereSent(t *testing.T) {
	for _, m := range messages() {
		data := encode(nil, m)
		got := empty(m)
		if err := decode(data, got); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v arrives as %+v, %v", m, got, err)
		}
		for i := range data {
			cut := empty(m)
			err := decode(data[:i], cut)
			if r, is := cut.(*report); err == nil && !(is && r.Short) { // that is the whole message of release 0.5
				t.Errorf("%T is read from %d of its %d bytes", m, i, len(data))
			}
		}
	}
}

// TestQuestionsKeepTheirNumbers matters because nodes of different releases send each other requests.
func TestQuestionsKeepTheirNumbers(t *testing.T) {
	for i, q := range []message{&waiting{}, &question{}, &reading{}, &rebuilding{}, &offering{}, &copying{}, &billedQuestion{}, &askingCommits{}, &askingHidden{}} {
		if want := byte(i + 2); kindOf(q) != want || reflect.TypeOf(questions[want].empty()) != reflect.TypeOf(q) {
			t.Errorf("%T has the number %d, not %d", q, kindOf(q), want)
		}
	}
}

func TestErrorsArriveAsTheyWereSent(t *testing.T) {
	var refusal *dsl.Error
	if err := decodeAnswer(encodeAnswer(nil, refusef(dsl.TooManyClauses, "no")), &done{}); !errors.As(err, &refusal) || refusal.Type != dsl.TooManyClauses || refusal.Reason != "no" {
		t.Error(err)
	}
	if err := decodeAnswer(encodeAnswer(nil, ErrBusy), &done{}); !errors.Is(err, ErrBusy) {
		t.Error(err)
	}
	if err := decodeAnswer(encodeAnswer(nil, errors.New("disk")), &done{}); err == nil || err.Error() != "disk" {
		t.Error(err)
	}
}

// FuzzMessages decodes bytes as every message type. Whatever decodes must encode to an equivalent message.
func FuzzMessages(f *testing.F) {
	for i, m := range messages() {
		f.Add(uint8(i), encode(nil, m))
	}
	testutil.Fuzz(f, func(t *testing.T, kind uint8, data []byte) {
		all := messages()
		m := empty(all[int(kind)%len(all)])
		if decode(data, m) != nil {
			return
		}
		once := encode(nil, m)
		again := empty(m)
		if err := decode(once, again); err != nil || !bytes.Equal(encode(nil, again), once) {
			t.Fatalf("%+v is read as %+v, %v", m, again, err)
		}
	})
}

// FuzzServe sends arbitrary requests to a node that has no indexes.
func FuzzServe(f *testing.F) {
	w := newWorld(f, 1)
	for _, m := range messages() {
		if func() (is bool) { defer func() { is = recover() == nil }(); kindOf(m); return }() {
			f.Add(encode([]byte{wireVersion, kindOf(m)}, m))
		}
	}
	testutil.Fuzz(f, func(t *testing.T, data []byte) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if answer, err := w.nodes[1].searcher.Serve(ctx, data); err == nil && len(answer) > MaxMessage {
			t.Fatalf("an answer of %d bytes", len(answer))
		}
	})
}
