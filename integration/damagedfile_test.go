package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// TestCorruptFiles takes the directory of a broker that has topics, a search index and committed offsets, corrupts each
// of its files in every way, and starts a broker on it. It either serves, or ends with one line that names the file and
// says what to do. It never panics and never hangs.
func TestCorruptFiles(t *testing.T) {
	if isReference() {
		t.Skip("the files are Chronik's own")
	}
	b := fillDirectory(t)
	var work errgroup.Group
	work.SetLimit(2)
	for _, file := range oneOfEachKind(t, b.dataDir()) {
		for _, d := range damages(t, filepath.Join(b.dataDir(), file)) {
			work.Go(func() error {
				if err := startDamaged(t, b.dataDir(), file, d); err != nil {
					t.Errorf("%s, %s: %v", file, d.name, err)
				}
				return nil
			})
		}
	}
	_ = work.Wait() // the goroutines never return an error
}

// fillDirectory makes a broker write every kind of file, and stops it.
func fillDirectory(t *testing.T) *broker {
	b := startBroker(t, "log.journal.bytes=131072")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	size, found := "2048", "true"
	for topic, config := range map[string]map[string]*string{"plain": {"segment.bytes": &size}, "found": {"search.enable": &found}} {
		if _, err := adm.CreateTopic(ctx, 1, 1, config, topic); err != nil {
			t.Fatal(err)
		}
		for i := range 30 { // each a batch of its own, so that segments are closed
			value := fmt.Sprintf(`{"number":%d,"text":"%0200d"}`, i, i)
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	var offsets kadm.Offsets
	offsets.AddOffset("plain", 0, 7, -1)
	if err := adm.CommitAllOffsets(ctx, "readers", offsets); err != nil {
		t.Fatal(err)
	}
	b.stop(t)
	return b
}

var digits = regexp.MustCompile(`\d+`)

// oneOfEachKind lists files relative to dir. Of those whose names differ only in numbers, such as segments, the first and
// the last are enough.
func oneOfEachKind(t *testing.T, dir string) []string {
	var files []string
	first, last := map[string]bool{}, map[string]int{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		kind := filepath.Dir(name) + digits.ReplaceAllString(filepath.Base(name), "N")
		switch at, known := last[kind]; {
		case known:
			files[at] = name
		case first[kind]:
			last[kind] = len(files)
			files = append(files, name)
		default:
			first[kind] = true
			files = append(files, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 20 {
		t.Fatalf("the directory holds %v: what else a broker writes is not tested", files)
	}
	return files
}

// damage is one way to corrupt a file.
type damage struct {
	name string
	do   func(file string) error
}

const diskPage = 4096

func damages(t *testing.T, file string) []damage {
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	list := []damage{
		{"missing", os.Remove},
		{"empty", func(file string) error { return os.Truncate(file, 0) }},
		{"a directory in its place", func(file string) error { return errors.Join(os.Remove(file), os.Mkdir(file, 0o750)) }},
	}
	if info.Size() > 0 {
		list = append(list, damage{"cut in half", func(file string) error { return os.Truncate(file, info.Size()/2) }})
	}
	if os.Getuid() != 0 {
		list = append(list, damage{"without permission", func(file string) error { return os.Chmod(file, 0) }})
	}
	pages := info.Size() / diskPage
	if filepath.Base(file) != "raft.db" {
		pages = 0 // one is enough
	} else {
		list = append(list, damage{"an entry that cannot be decoded", corruptTopicName})
	}
	for page := range pages + 1 {
		at := page * diskPage
		size := min(diskPage, info.Size()-at)
		if size <= 0 {
			continue
		}
		list = append(list, damage{fmt.Sprintf("zeros at byte %d", at), func(file string) error { return overwrite(file, at, func([]byte) []byte { return make([]byte, size) }) }})
		in := at + size/3
		list = append(list, damage{fmt.Sprintf("a flipped bit at byte %d", in), func(file string) error {
			return overwrite(file, in, func(old []byte) []byte { return []byte{old[0] ^ 0x10} })
		}})
	}
	return list
}

// corruptTopicName makes the name of a topic longer than the entry that creates it. The pages stay valid, so the node
// notices only when it applies the entry.
func corruptTopicName(file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	name := []byte("\x05plain")
	if !bytes.Contains(data, name) {
		return errors.New("the metadata log does not name the topic")
	}
	return os.WriteFile(file, bytes.ReplaceAll(data, name, []byte("\x7fplain")), 0o600)
}

func overwrite(file string, at int64, change func(old []byte) []byte) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	old := make([]byte, 1)
	_, err = f.ReadAt(old, at)
	if err == nil {
		_, err = f.WriteAt(change(old), at)
	}
	return errors.Join(err, f.Close())
}

var crashed = regexp.MustCompile(`(?m)^panic|^fatal error|^goroutine \d|unexpected fault|SIG(SEGV|BUS)`)

// startDamaged starts a broker on a copy of dir in which one file is corrupt, and checks the outcome.
func startDamaged(t *testing.T, dir, file string, d damage) error {
	b := &broker{dir: t.TempDir()}
	if err := os.CopyFS(b.dataDir(), os.DirFS(dir)); err != nil {
		return err
	}
	if err := d.do(filepath.Join(b.dataDir(), file)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	err := b.launch(ctx, brokerBinary(t))
	if err != nil && ctx.Err() != nil {
		return errors.Join(errors.New("it hangs"), err)
	}
	served := err == nil
	if served {
		err = b.proc.Kill()
	}
	said, readErr := os.ReadFile(b.proc.Log())
	switch {
	case readErr != nil:
		return readErr
	case crashed.Match(said):
		return fmt.Errorf("it crashes:\n%.2000s", said)
	case served:
		return err
	}
	var lines []string // beside the log
	for line := range strings.Lines(string(said)) {
		if !strings.HasPrefix(line, "time=") {
			lines = append(lines, line)
		}
	}
	if len(lines) != 1 || !strings.Contains(lines[0], b.dataDir()) || !strings.Contains(lines[0], "What to do: ") {
		return fmt.Errorf("it does not end with one line that names the file and the remedy:\n%s", said)
	}
	return nil
}
