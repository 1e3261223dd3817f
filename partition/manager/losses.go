package manager

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/partition/log"
)

const (
	// LossesFile, in the data directory, lists the replicas that lack records.
	LossesFile     = "missing-records.json"
	maxLossesBytes = 64 << 20
)

// lossesTrailer is the last field of the list's last object.
var lossesTrailer = trailer.Format{Prefix: ",\n    \"crc32c\": \"", Suffix: "\"\n  }\n]\n"}

// Reason says why a replica lacks records, as far as decisions depend on that.
type Reason string

// The values of Reason.
const (
	EmptyDirectory Reason = "empty_directory" // see log.Lack.Elsewhere
	OtherReason    Reason = "other"
)

// reasonIn reads the text of a loss that release 0.5 has stored without a Reason.
func reasonIn(missing string) Reason {
	if strings.Contains(missing, "it is empty; unless a disk was replaced") {
		return EmptyDirectory
	}
	return OtherReason
}

// holeText matches the descriptions of holes that releases up to 0.6 have stored without their offsets.
var holeText = regexp.MustCompile(`offset (\d+) to (\d+) are missing(?:$|;| or )|ends at offset (\d+), but the next segment begins at (\d+)`)

func holesIn(missing string) (holes []offsetRange) {
	for _, m := range holeText.FindAllStringSubmatch(missing, -1) {
		from, _ := strconv.ParseInt(m[1]+m[4], 10, 64) // the pattern admits only digits
		to, _ := strconv.ParseInt(m[2]+m[3], 10, 64)
		if m[2] != "" {
			to++ // the text names the last offset
		}
		holes = append(holes, offsetRange{from, to})
	}
	return holes
}

// offsetRange is the offsets [From, To).
type offsetRange struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Loss is a replica that was found to lack records.
type Loss struct {
	Topic     string        `json:"topic"`
	TopicID   string        `json:"topic_id"`
	Partition int32         `json:"partition"`
	Missing   string        `json:"missing"`
	Reason    Reason        `json:"reason"`
	Hole      bool          `json:"hole"` // see log.Lack
	Holes     []offsetRange `json:"holes,omitempty"`
	Since     time.Time     `json:"since"`
	// Served means that the replica has since led, because no other replica had more. The records are lost.
	Served bool `json:"served"`
}

// Losses persists the list of losses, because after a restart a log that continued without its missing records looks
// complete. A replica leaves the list when replication has restored it. A real loss stays listed until an operator
// removes the file, or the replica is deleted.
type Losses struct {
	fs     vfs.FS
	path   string
	logger *slog.Logger

	mu      sync.Mutex // guards the fields below, and the file
	of      map[Key]Loss
	unsaved bool
}

func OpenLosses(fsys vfs.FS, dataDir string, logger *slog.Logger) (*Losses, error) {
	s := &Losses{fs: fsys, path: filepath.Join(dataDir, LossesFile), logger: logger, of: map[Key]Loss{}}
	data, err := vfs.ReadFile(fsys, s.path, maxLossesBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	var list []Loss
	summed := false
	if err == nil {
		_, summed, err = lossesTrailer.Verify(data)
	}
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	for i := range list {
		var topic uuid.ID
		if err == nil {
			topic, err = uuid.Parse(list[i].TopicID)
		}
		if list[i].Reason == "" {
			list[i].Reason = reasonIn(list[i].Missing)
		}
		if list[i].Holes == nil {
			list[i].Holes = holesIn(list[i].Missing)
		}
		s.of[Key{topic, list[i].Partition}] = list[i]
	}
	if err != nil {
		return nil, fmt.Errorf("%s, which lists the partitions that lack records, cannot be read: %w: repair it and remove its field crc32c, or remove the file if you know which they are", s.path, err)
	}
	s.unsaved = !summed
	if n := len(s.served()); n > 0 {
		logger.Warn("partitions lack records that no replica had: remove the file that lists them to accept the loss", "partitions", n, "file", s.path)
	}
	return s, nil
}

// pending returns what a replica lacked when the last incarnation ended, unless it has since been restored or has led.
func (s *Losses) pending(key Key) *log.Lack {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l, ok := s.of[key]; ok && !l.Served {
		return &log.Lack{What: l.Missing, Hole: l.Hole, Elsewhere: l.Reason == EmptyDirectory}
	}
	return nil
}

// accepted reports whether a replica has led without the records of a hole.
func (s *Losses) accepted(key Key, hole *log.Lack) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[key].Served && slices.ContainsFunc(s.of[key].Holes, func(r offsetRange) bool { return r.From <= hole.From && hole.To <= r.To })
}

// note adds or updates a replica's loss. Call save to persist it.
func (s *Losses) note(key Key, l Loss) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, ok := s.of[key]; ok && !strings.Contains(l.Missing, old.Missing) {
		l.Missing = old.Missing + "; " + l.Missing
	}
	for _, hole := range s.of[key].Holes {
		if !slices.Contains(l.Holes, hole) {
			l.Holes = append(l.Holes, hole)
		}
	}
	if s.of[key].Reason == EmptyDirectory {
		l.Reason = EmptyDirectory
	}
	l.Reason = cmp.Or(l.Reason, OtherReason)
	s.of[key], s.unsaved = l, true
}

// serve records that a replica now leads without its missing records.
func (s *Losses) serve(key Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.of[key]
	l.Served = true
	s.of[key], s.unsaved = l, true
}

// forget drops a replica that has been restored or deleted.
func (s *Losses) forget(key Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.of[key]; ok {
		delete(s.of, key)
		s.unsaved = true
	}
}

// save writes the file if the list has changed.
func (s *Losses) save() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.unsaved {
		return nil
	}
	if len(s.of) == 0 {
		if err := s.fs.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.unsaved = false
		return nil
	}
	data, err := json.MarshalIndent(inNameOrder(maps.Values(s.of)), "", "  ")
	if err == nil {
		err = vfs.WriteFileAtomic(s.fs, s.path, lossesTrailer.Append(bytes.TrimSuffix(data, []byte("\n  }\n]"))))
	}
	if err != nil {
		return fmt.Errorf("write the list of replicas that lack records: %w", err)
	}
	s.unsaved = false
	return nil
}

// look checks whether an operator has removed the file.
func (s *Losses) look() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.of) > 0 && !s.unsaved && vfs.Missing(s.fs, s.path) {
		s.logger.Info("the list of partitions that lack records was removed", "partitions", len(s.of))
		clear(s.of)
	}
}

// served lists the partitions whose records are lost.
func (s *Losses) served() []Loss {
	s.mu.Lock()
	defer s.mu.Unlock()
	return inNameOrder(func(yield func(Loss) bool) {
		for _, l := range s.of {
			if l.Served && !yield(l) {
				return
			}
		}
	})
}

func inNameOrder(list func(yield func(Loss) bool)) []Loss {
	return slices.SortedFunc(list, func(a, b Loss) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}
