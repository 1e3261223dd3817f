package backup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// topicKinds are the configs of the topics of a history, by the first letter of their names.
var topicKinds = map[byte]string{
	'p': "",
	'c': " -c cleanup.policy=compact -c max.compaction.lag.ms=200 -c delete.retention.ms=1",
	'l': " -c remote.storage.enable=true -c segment.bytes=3000", // the log keeps everything
	't': tiering,
}

// acked is the acknowledged records of each topic. An empty value is a tombstone.
type acked map[string][][2]string

// TestRandomHistories creates, fills and deletes topics of each kind, while the store is away at times and loses objects.
// Again and again, each point that is listed as complete must restore to exactly what was acknowledged when it began.
func TestRandomHistories(t *testing.T) {
	t.Parallel()
	histories, _ := strconv.Atoi(os.Getenv("CHRONIK_HISTORIES"))
	for seed, i := testutil.Seed(t), 0; i < max(histories, 1); i++ {
		t.Run(fmt.Sprint(seed+uint64(i)), func(t *testing.T) { playHistory(t, rand.New(rand.NewPCG(seed+uint64(i), 0))) })
	}
}

func playHistory(t *testing.T, rng *rand.Rand) {
	store := filepath.Join(t.TempDir(), "store")
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", "chronik backup now")
	client, now, promised := s.client(), acked{}, map[string]acked{}
	backUp := func() error {
		out, err := s.try("chronik backup now")
		if err == nil {
			promised[strings.Fields(out[strings.Index(out, "Backup "):])[1]] = maps.Clone(now)
			return nil
		}
		for name := range now { // as the runbook says, for records that have no other copy
			if name[0] == 't' && strings.Contains(out, name+":0") {
				s.run("chronik topic delete " + name)
				delete(now, name)
			}
		}
		return fmt.Errorf("%w: %s", err, out)
	}
	checked, compared := map[string]bool{}, 0
	check := func() {
		s.run("chronik backup verify --repair")
		s.eventually(backUp)
		s.run("chronik status --check")
		for _, point := range slices.DeleteFunc(s.points(), func(id string) bool { return checked[id] }) {
			own := t.TempDir()
			restored := newSite(t, own, 1, "--object-store", own, "--restore", store, "--restore-point="+point)
			restored.run("chronik serve ")
			if want, known := promised[point]; known { // the others have replaced damaged ones
				restored.expect(point, want)
				compared++
			}
			testutil.Must(t, restored.Node(1).Kill())
			checked[point] = true
		}
	}
	for step := range 60 {
		topics := slices.Sorted(maps.Keys(now))
		switch roll := rng.IntN(100); {
		case step%20 == 19:
			check()
		case roll < 10 || len(topics) < 3:
			kind := "pclt"[(step+rng.IntN(2))%4]
			name := fmt.Sprintf("%c%d", kind, step)
			s.run("chronik topic create " + name + " --partitions 1 -c retention.ms=-1" + topicKinds[kind])
			now[name] = nil
		case roll < 15:
			name := topics[rng.IntN(len(topics))]
			s.run("chronik topic delete " + name)
			delete(now, name)
		case roll < 27:
			_ = backUp() // it may be partial
		case roll < 34:
			loseSomething(t, rng, store)
		case roll < 38:
			testutil.Must(t, os.Rename(store, store+".away"))
			if os.WriteFile(store, nil, 0o600) == nil {
				s.fails("chronik backup now", "")
			}
			s.eventually(func() error { // an upload may have made the directory again
				testutil.Must(t, os.RemoveAll(store))
				return os.Rename(store+".away", store)
			})
		default:
			name := topics[rng.IntN(len(topics))]
			var records []*kgo.Record
			for i := rng.IntN(40); i >= 0; i-- {
				r := &kgo.Record{Topic: name, Key: fmt.Append(nil, rng.IntN(15))}
				if name[0] != 'c' || rng.IntN(4) > 0 || i == 0 { // read waits for the last record, and a tombstone can be purged
					r.Value = fmt.Appendf(nil, "%d %d %x", step, i, rng.Uint64())
				}
				records, now[name] = append(records, r), append(slices.Clip(now[name]), [2]string{string(r.Key), string(r.Value)})
			}
			testutil.Must(t, client.ProduceSync(s.bounded(), records...).FirstErr())
			time.Sleep(100 * time.Millisecond) // so that uploads and compactions fall between the steps
		}
	}
	t.Logf("%d backups were complete; %d points were restored, and %d of them compared", len(promised), len(checked), compared)
}

// loseSomething removes or corrupts an object of a backup or of tiered storage.
func loseSomething(t *testing.T, rng *rand.Rand, store string) {
	paths, _ := files(filepath.Join(store, []string{"data", "tier"}[rng.IntN(2)]), "")
	if len(paths) == 0 {
		return
	}
	path := paths[rng.IntN(len(paths))]
	data, err := os.ReadFile(path)
	if err != nil || len(data) == 0 || rng.IntN(2) == 0 {
		testutil.Must(t, os.RemoveAll(path))
		return
	}
	data[rng.IntN(len(data))] ^= 0x10
	_ = os.WriteFile(path, data, 0o600) // its directory may have been swept just now
}

func (s *site) expect(point string, want acked) {
	topics, err := kadm.NewClient(s.client()).ListTopics(s.bounded())
	if names := slices.Sorted(maps.Keys(want)); err != nil || !slices.Equal(topics.Names(), names) {
		s.t.Fatalf("%s has the topics %v, want %v (%v)", point, topics.Names(), names, err)
	}
	for name, written := range want {
		records, end := s.read(name, 0)
		got, latest := map[string]string{}, map[string]string{}
		for _, r := range records {
			if r.Offset >= int64(len(written)) || written[r.Offset] != [2]string{string(r.Key), string(r.Value)} {
				s.t.Fatalf("%s: %s has %s=%s at offset %d", point, name, r.Key, r.Value, r.Offset)
			}
			got[string(r.Key)] = string(r.Value)
		}
		for _, r := range written {
			latest[r[0]] = r[1]
		}
		deleted := func(_, value string) bool { return value == "" }
		maps.DeleteFunc(got, deleted)
		maps.DeleteFunc(latest, deleted)
		if end != int64(len(written)) || name[0] != 'c' && len(records) != len(written) || !reflect.DeepEqual(got, latest) {
			s.t.Errorf("%s: %s has %d records up to offset %d, and %d were acknowledged", point, name, len(records), end, len(written))
		}
	}
}
