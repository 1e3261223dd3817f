package broker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/corrupt"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

// TestCorruptCache applies each fault to each file in the cache of a running node: downloads of records, and of a search
// index. A read may fail once, and is never wrong.
func TestCorruptCache(t *testing.T) {
	t.Parallel()
	n := startNode(t, map[string]string{"remote.cache.bytes": "1048576", "log.retention.check.interval.ms": "100", "search.cpu.percent": "100"})
	n.createTopic("cold", 1, "search.enable", "true", "remote.storage.enable", "true", "local.retention.bytes", "0", "file.delete.delay.ms", "0")
	c, id := n.raw(), n.topicID("cold")
	for batch := range 20 { // enough to seal a chunk of the index
		var values []string
		for i := batch * 30; i < (batch+1)*30; i++ {
			values = append(values, fmt.Sprintf(`{"n":%d,"third":"t%d","text":%q}`, i, i%3, strings.Repeat("word ", 200)))
		}
		if code := c.produce(9, 1, "cold", 0, testBatch(t, nil, values...)).ErrorCode; code != 0 {
			t.Fatalf("produce: code %d", code)
		}
	}
	reads := map[string]func() (string, error){
		"fetch": func() (string, error) {
			var batches []byte
			for from := int64(0); from < 60; from = endOf(t, batches) {
				got := c.ask(fetchRequest("cold", id, 0, from), 12).(*kmsg.FetchResponse).Topics[0].Partitions[0]
				if got.ErrorCode != 0 || len(got.RecordBatches) == 0 {
					return "", fmt.Errorf("code %d at offset %d", got.ErrorCode, from)
				}
				batches = append(batches, got.RecordBatches...)
			}
			return string(batches), nil
		},
		"lookup by time": func() (string, error) {
			got := c.listByTime("cold", 1)
			if got.ErrorCode != 0 {
				return "", errKafka(got.ErrorCode)
			}
			return fmt.Sprint(got.Offset, got.Timestamp, got.LeaderEpoch), nil
		},
		"search": func() (string, error) {
			found, err := n.find("cold", "third:t1 AND text:word AND n:[10 TO 50]")
			return fmt.Sprint(found), err
		},
	}
	await := func(name string) (result string) {
		t.Helper()
		until(t, "the "+name+" keeps failing", func() bool {
			var err error
			result, err = reads[name]()
			return err == nil
		})
		return result
	}
	cached := func() []string {
		files, err := filepath.Glob(filepath.Join(n.dir, "cache", "*"))
		testutil.Must(t, err)
		return files
	}
	until(t, "the cache does not get both records and an index", func() bool {
		await("search")
		files, head := cached(), n.b.meta.Image().Tier(id, 0)
		others := slices.DeleteFunc(slices.Clone(files), hasBatches)
		return len(others) > 0 && len(others) < len(files) && head != nil && head.Index.Name != ""
	})
	want := map[string]string{}
	for name := range reads {
		want[name] = await(name)
	}
	if hits := strings.Count(want["search"], "0-"); hits != 14 {
		t.Fatalf("the search finds %s", want["search"])
	}

	// A corrupt file is replaced under another name, so each fault goes to all files that exist at the time.
	faults, err := corrupt.Faults(n.dir)
	testutil.Must(t, err)
	faults = slices.DeleteFunc(faults, func(f corrupt.Fault) bool { return f.Kind != "cache/" })
	if len(faults) == 0 {
		t.Fatal("there is no fault for the cache")
	}
	for _, fault := range faults {
		for name := range reads {
			for _, file := range cached() {
				fault.File = strings.TrimPrefix(file, n.dir)
				if err := fault.Apply(n.dir); !errors.Is(err, corrupt.ErrGone) {
					testutil.Must(t, err)
				}
			}
			if got := await(name); got != want[name] {
				t.Fatalf("%s: the %s returns %.300q, want %.300q", fault.What, name, got, want[name])
			}
			for name := range reads { // these repair the other files, or the next fault could undo this one
				await(name)
			}
		}
	}
}

func hasBatches(file string) bool {
	content, _ := os.ReadFile(file) // a file that is gone has none
	b, _, err := record.Next(content)
	return err == nil && b.Check() == nil
}
