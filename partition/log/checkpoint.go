package log

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/trailer"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// Names of Kafka's per-directory offset checkpoints.
const (
	recoveryPointFile    = "recovery-point-offset-checkpoint" // below it, everything is synced
	logStartFile         = "log-start-offset-checkpoint"
	highWatermarkFile    = "replication-offset-checkpoint"
	cleanerCheckpoint    = "cleaner-offset-checkpoint" // first offset that compaction has not seen
	maxCheckpointBytes   = 64 << 20                    // enough for more than 100,000 partitions
	maxCheckpointEntries = 1 << 20
)

// errStateFile means that a small state file is corrupt. The caller must treat the file as missing, never as empty, and
// rebuild it or ask the leader (replication.md 2.2).
var errStateFile = errors.New("invalid state file")

// Kafka's text format has no comments, so a checksum is one more entry, which release 0.3 accepts and does not act on.
const (
	// checksumTopic is an invalid topic name that sorts before all valid ones. When release 0.3 rewrites a checkpoint,
	// it therefore moves this line to the front, where it is not mistaken for a current checksum.
	checksumTopic = "!crc32c"
	// checksumOffsets is the lowest offset that encodes a checksum. No log ever reaches it.
	checksumOffsets = 9_000_000_000_000_000_000
)

var (
	checkpointTrailer = trailer.Format{Prefix: checksumTopic + " 0 900000000", Suffix: "\n"}
	epochsTrailer     = trailer.Format{Prefix: "2147483647 900000000", Suffix: "\n"}
	manifestTrailer   = trailer.Format{Prefix: "900000000", Suffix: "\n"}
)

// verifyState is trailer.Format.Verify, with errStateFile for a mismatch.
func verifyState(f trailer.Format, file []byte) (content []byte, summed bool, err error) {
	content, summed, err = f.Verify(file)
	if err != nil {
		err = fmt.Errorf("%w: %w", errStateFile, err)
	}
	return content, summed, err
}

// addChecksum rewrites a file of a release that wrote no checksums. After a failure the old file is still valid, and
// the next start tries again.
func addChecksum(fsys vfs.FS, name string, file []byte) { _ = vfs.WriteFileAtomic(fsys, name, file) }

// checkpointKey names a partition as the topic column of a checkpoint does: "topic" for the default
// tenant and "@tenant/topic" for others.
type checkpointKey struct {
	topic     string
	partition int32
}

// checkpointTopic is the topic column for a topic of a tenant.
func checkpointTopic(tenant, topic string) string {
	if tenant == "" {
		return topic
	}
	return "@" + tenant + "/" + topic
}

// writeCheckpoint replaces the checkpoint file name by offsets, in Kafka's text format, in a stable
// order.
func writeCheckpoint(fsys vfs.FS, name string, offsets map[checkpointKey]int64) error {
	return vfs.WriteFileAtomic(fsys, name, encodeCheckpoint(offsets))
}

// readCheckpoint reads what writeCheckpoint wrote. One invalid byte makes the whole file fail with errStateFile, because
// its other lines may be wrong too. A missing file is fs.ErrNotExist. A file without a checksum gets one.
func readCheckpoint(fsys vfs.FS, name string) (map[checkpointKey]int64, error) {
	data, err := vfs.ReadFile(fsys, name, maxCheckpointBytes)
	if err != nil {
		return nil, err
	}
	offsets, err := decodeCheckpoint(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if _, summed, _ := checkpointTrailer.Verify(data); !summed && len(offsets) > 0 {
		addChecksum(fsys, name, encodeCheckpoint(offsets))
	}
	return offsets, nil
}

func encodeCheckpoint(offsets map[checkpointKey]int64) []byte {
	if len(offsets) == 0 {
		return appendTextHeader(nil, 0) // the same as no file, so there is nothing to protect
	}
	keys := make([]checkpointKey, 0, len(offsets))
	for key := range offsets {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b checkpointKey) int {
		return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	out := appendTextHeader(nil, len(keys)+1)
	for _, key := range keys {
		out = appendCheckpointLine(out, key, offsets[key])
	}
	return checkpointTrailer.Append(out)
}

func appendCheckpointLine(out []byte, key checkpointKey, offset int64) []byte {
	out = append(append(out, key.topic...), ' ')
	out = append(strconv.AppendInt(out, int64(key.partition), 10), ' ')
	return append(strconv.AppendInt(out, offset, 10), '\n')
}

func decodeCheckpoint(data []byte) (map[checkpointKey]int64, error) {
	var offsets map[checkpointKey]int64
	err := parseTextFile(data, 3, func(count int) { offsets = make(map[checkpointKey]int64, count) }, func(fields []string) error {
		partition, err := parseNumber(fields[1], 32)
		if err != nil {
			return err
		}
		offset, err := parseNumber(fields[2], 64)
		if err != nil {
			return err
		}
		key := checkpointKey{fields[0], int32(partition)}
		if _, twice := offsets[key]; twice || key.topic == "" {
			return fmt.Errorf("%w: topic %q partition %d named twice or empty", errStateFile, key.topic, partition)
		}
		offsets[key] = offset
		return nil
	})
	if err != nil {
		return nil, err
	}
	delete(offsets, checkpointKey{topic: checksumTopic})
	_, _, err = verifyState(checkpointTrailer, data)
	if err != nil && len(offsets) > 0 { // release 0.3 may have removed all other lines
		return nil, err
	}
	return offsets, nil
}

// appendTextHeader begins a file in the format that Kafka's checkpoints share: a line with version 0,
// a line with the number of entries, then a line for each.
func appendTextHeader(out []byte, count int) []byte {
	out = append(out, "0\n"...)
	out = strconv.AppendInt(out, int64(count), 10)
	return append(out, '\n')
}

// parseTextFile parses a file in that format. It calls begin with the number of entries, after checking it against the
// size of data, and line with the fields of each entry.
func parseTextFile(data []byte, fields int, begin func(count int), line func(fields []string) error) error {
	version, rest, _ := bytes.Cut(data, []byte{'\n'})
	if string(version) != "0" {
		return fmt.Errorf("%w: version %.20q, want 0", errStateFile, version)
	}
	countText, rest, _ := bytes.Cut(rest, []byte{'\n'})
	count, err := parseNumber(string(countText), 32)
	if err != nil {
		return err
	}
	if n := bytes.Count(rest, []byte{'\n'}); int64(n) != count || n > maxCheckpointEntries || !(len(rest) == 0 || rest[len(rest)-1] == '\n') {
		return fmt.Errorf("%w: %d lines for %d entries", errStateFile, n, count)
	}
	begin(int(count))
	for range count {
		var text []byte
		text, rest, _ = bytes.Cut(rest, []byte{'\n'})
		parts := strings.Split(string(text), " ")
		if len(parts) != fields {
			return fmt.Errorf("%w: line %.80q does not have %d fields", errStateFile, text, fields)
		}
		if err := line(parts); err != nil {
			return err
		}
	}
	return nil
}

// parseNumber parses a non-negative number, and accepts only its canonical form.
func parseNumber(s string, bits int) (int64, error) {
	n, err := strconv.ParseInt(s, 10, bits)
	if err != nil || n < 0 || strconv.FormatInt(n, 10) != s {
		return 0, fmt.Errorf("%w: %.40q is not a number >= 0", errStateFile, s)
	}
	return n, nil
}
