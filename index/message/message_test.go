package message

import (
	"bytes"
	"encoding/hex"
	"errors"
	"net/url"
	"reflect"
	"slices"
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
func messages() []Message {
	id := indexer.ID{Topic: uuid.ID{1, 2}, Partition: 3}
	fields := []mapping.Field{{Path: "a.b", Kind: mapping.Text, Analyzer: "en", Mixed: true}}
	return []Message{
		&OfferRequest{id, 4}, &OfferResponse{[]byte("{}")}, &CopyResponse{[]byte{1}},
		&CopyRequest{id, chunk.Piece{Base: 1, File: "a.zap", Bytes: 2, CRC32: 1 << 31, At: 3}},
		&StatusRequest{},
		&HiddenRequest{[]indexer.ID{id}}, &HiddenResponse{true},
		&Empty{}, &RebuildRequest{Topic: id.Topic}, &WaitResponse{All: true},
		&WaitRequest{Left: time.Second, Offsets: []PartitionOffset{{id, 7}}},
		&SearchRequest{
			Now: 5, Left: time.Minute, Raw: dsl.Raw{Form: dsl.CountForm, Values: url.Values{"q": {"a&b", "c"}}, Body: []byte("{}")},
			Topics: []TopicPartitions{{ID: id.Topic, Name: "t", Learned: fields, Partitions: []int32{0, 3}}}, Counting: true, Statistics: []byte{1}, Hedge: true,
		},
		&SearchResponse{Parts: []PartitionResult{{Absent: true, Failure: "x", Skipped: true, End: 1, IndexedTo: 2, HighWatermark: 3, Lag: 4}}, Found: []byte{}, TimedOut: true},
		&BilledSearchResponse{SearchResponse{Parts: []PartitionResult{{End: 1}}, Found: []byte{}, Work: 5}},
		&StatusResponse{
			Shards: []ShardReport{{id, indexer.Status{
				From: 1, IndexedTo: 2, HighWatermark: -3, Lag: 4, Active: true, Missing: []chunk.Range{{From: 5, End: 6}}, Chunks: 7, Docs: 8, IndexBytes: 9, InputBytes: 10,
				Degraded: true, Outdated: 11,
			}}}, Learned: []LearnedFields{{id.Topic, fields}},
			Commits: []indexer.Commit{{ID: id, LeaderEpoch: 1, LastStable: 2, Confirmed: true}},
		},
		&FetchRequest{Parts: []PartitionOffsets{{id, []int64{1, 1 << 60}}}, Values: true},
		&FetchResponse{Records: []FetchedRecord{{1, mapping.Record{Offset: 1, Timestamp: -1, Value: []byte("v"), Headers: []mapping.Header{{Name: []byte("n")}}}}}, Next: 1, Offset: 2},
	}
}

// newMessages has those that release 0.6 does not know.
func newMessages() []Message {
	return []Message{
		&putRequest{transfer{1, 2}, "tenant", 0, []byte{wireVersion, 9}}, &getRequest{transfer{1, 2}}, &pieceResponse{[]byte{1}},
		&ProgressRequest{5}, &ProgressResponse{6}, &StatusRequest{uuid.ID{7}},
		&SearchRequest{Raw: dsl.Raw{Values: url.Values{}}, AllTerms: true, Candidates: map[string][]string{"a>b": {"x", "y"}}},
	}
}

func empty(m Message) Message { return reflect.New(reflect.TypeOf(m).Elem()).Interface().(Message) }

func TestMessagesArriveAsTheyWereSent(t *testing.T) {
	for _, m := range append(messages(), newMessages()...) {
		data := encode(nil, m)
		got := empty(m)
		if err := decode(data, got); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v arrives as %+v, %v", m, got, err)
		}
		for i := range data {
			q, isSearch := m.(*SearchRequest)
			_, isStatus := m.(*StatusRequest)
			restIsOptional := isSearch && q.AllTerms || isStatus && i == 0
			if decode(data[:i], empty(m)) == nil && !restIsOptional {
				t.Errorf("%T is read from %d of its %d bytes", m, i, len(data))
			}
		}
	}
}

// Release 0.6 writes these bytes, and its nodes search together with those of this release.
func TestMessagesKeepTheirBytes(t *testing.T) {
	want := map[string]string{
		"OfferRequest":         "010200000000000000000000000000000608",
		"OfferResponse":        "037b7d",
		"CopyResponse":         "0201",
		"CopyRequest":          "01020000000000000000000000000000060205612e7a617004808080801006",
		"StatusRequest":        "",
		"HiddenRequest":        "010102000000000000000000000000000006",
		"HiddenResponse":       "01",
		"Empty":                "",
		"RebuildRequest":       "01020000000000000000000000000000",
		"WaitResponse":         "01",
		"WaitRequest":          "80a8d6b9070101020000000000000000000000000000060e",
		"SearchRequest":        "0a80e0ba84bf03010b713d612532366226713d63037b7d010102000000000000000000000000000001740103612e620202656e0102000601020101",
		"SearchResponse":       "0101017801020406080101",
		"BilledSearchResponse": "010000000200000001000a",
		"StatusResponse":       "0101020000000000000000000000000000060204050801010a0c0e10121401010200000000000000000000000000000103612e620202656e01011601010200000000000000000000000000000602040101",
		"FetchRequest":         "010102000000000000000000000000000006020280808080808080802001",
		"FetchResponse":        "0102020100027601026e000204",
	}
	for _, m := range messages() {
		name := reflect.TypeOf(m).Elem().Name()
		if got := hex.EncodeToString(encode(nil, m)); got != want[name] {
			t.Errorf("%s is %s, want %s", name, got, want[name])
		}
	}
}

// Requests returns the encoded requests among messages, for the fuzz test of Serve.
func Requests() (bodies [][]byte) {
	for _, m := range append(messages(), newMessages()...) {
		if slices.Contains(requests, reflect.TypeOf(m).Elem()) {
			bodies = append(bodies, encode([]byte{wireVersion, Kind(m)}, m))
		}
	}
	return bodies
}

func TestUnknownRequestsAreRejected(t *testing.T) {
	for _, body := range [][]byte{nil, {wireVersion, 1}, {wireVersion, byte(len(requests))}, {wireVersion + 1, Kind(&StatusRequest{})}} {
		if _, err := new(Server).Serve(t.Context(), body); !errors.Is(err, ErrInvalid) {
			t.Errorf("%x: %v; want %v", body, err, ErrInvalid)
		}
	}
}

// TestRequestsKeepTheirNumbers matters because nodes of different releases send each other requests.
func TestRequestsKeepTheirNumbers(t *testing.T) {
	for i, q := range []Message{&WaitRequest{}, &SearchRequest{}, &FetchRequest{}, &RebuildRequest{}, &OfferRequest{}, &CopyRequest{}, &BilledSearchRequest{}, &StatusRequest{}, &HiddenRequest{}, &putRequest{}, &getRequest{}, &ProgressRequest{}} {
		if want := byte(i + 2); Kind(q) != want || requests[want] != reflect.TypeOf(q).Elem() {
			t.Errorf("%T has the number %d, not %d", q, Kind(q), want)
		}
	}
}

func TestErrorsArriveAsTheyWereSent(t *testing.T) {
	var rejection *dsl.Error
	if err := decodeResponse(encodeResponse(nil, dsl.Errorf(dsl.TooManyClauses, "no")), &Empty{}); !errors.As(err, &rejection) || rejection.Type != dsl.TooManyClauses || rejection.Reason != "no" {
		t.Error(err)
	}
	if err := decodeResponse(encodeResponse(nil, ErrBusy), &Empty{}); !errors.Is(err, ErrBusy) {
		t.Error(err)
	}
	if err := decodeResponse(encodeResponse(nil, errors.New("disk")), &Empty{}); err == nil || err.Error() != "disk" {
		t.Error(err)
	}
}

// FuzzMessages decodes bytes as every message type. Whatever decodes must encode to an equivalent message.
func FuzzMessages(f *testing.F) {
	all := append(messages(), newMessages()...)
	for i, m := range all {
		f.Add(uint8(i), encode(nil, m))
	}
	testutil.Fuzz(f, func(t *testing.T, kind uint8, data []byte) {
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
