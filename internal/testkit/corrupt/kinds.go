package corrupt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"os"
	"regexp"
	"slices"
	"strings"
)

// kind is a type of file.
type kind struct {
	name      string
	path      string                // a regular expression, relative to the data directory
	regions   func([]byte) []region // nil: a node never reads the content
	lastEntry func([]byte) int      // where it begins; may be nil
	mapped    bool
}

// region is a field of a file, with the bit to flip.
type region struct {
	name   string
	at     []int // more than one where the file also has outdated copies
	mask   byte
	summed bool // see Fault.Noticed
}

const partitionDir = `log/(@[^/]+/)?[^/]+-\d+/`

var kinds = []kind{
	{name: "*.tmp", path: `.*\.(tmp|deleted|cleaned)(/.*)?`},
	{name: "TOPIC-P.ID-", path: `log/.*-(delete|stray|damaged|truncated)/.*`},
	{name: ".lock", path: `(log/)?\.lock`},
	{name: "ballast/", path: `ballast/\d+`},
	{name: "peer-plaintext", path: `peer-plaintext`},
	{name: "remembered.yaml", path: `remembered\.yaml`}, // only the command writes it, and its tests corrupt it
	{name: "clock", path: `clock`},                      // a new node writes it only after minutes; TestClockAheadDeletesNothing corrupts it
	{name: "failed", path: `log/failed`},
	{name: "raft.db.damaged", path: `raft/raft\.db\.damaged`},
	{name: "objects/", path: `objects/.*`}, // not this node's alone: see the tests of backups and tiered storage

	{name: "meta.properties", path: `(log/)?meta\.properties`, regions: summedText},
	{name: "peer-keys", path: `peer-keys`, regions: summedText},
	{name: "pledge", path: `pledge`, regions: spread},
	{name: "missing-records.json", path: `missing-records\.json`, regions: summedText},
	{name: "known-new-logs", path: `known-new-logs`, regions: text},
	{name: "-offset-checkpoint", path: `(known-(end|start|segment|abort)|log/(recovery-point|log-start|replication|cleaner|synced))-offset-checkpoint`, regions: summedText, lastEntry: lastLine},
	{name: "raft.db", path: `raft/raft\.db`, regions: raftStore, mapped: true},
	{name: "meta.json", path: `raft/snapshots/[^/]+/meta\.json`, regions: snapshotMeta},
	{name: "meta.crc32c", path: `raft/snapshots/[^/]+/meta\.crc32c`, regions: spread},
	{name: "state.bin", path: `raft/snapshots/[^/]+/state\.bin`, regions: spread},
	{name: "chronik.run", path: `log/chronik\.run`, regions: summedText},
	{name: ".kafka_cleanshutdown", path: `log/\.kafka_cleanshutdown`, regions: text},
	{name: "commit-journal-", path: `log/commit-journal-[01]`, regions: fields(0, "magic", 0, "CRC", 4, "sequence", 15, "oldest", 23, "size", 27, "topic id", 28, "position", 63, "batch", 75)},

	{name: "partition.metadata", path: partitionDir + `partition\.metadata`, regions: comparedText},
	{name: "deleted-end", path: partitionDir + `deleted-end`}, // only reports use it
	{name: "purged-offset", path: partitionDir + `purged-offset`, regions: summedText, lastEntry: lastLine},
	{name: "leader-epoch-checkpoint", path: partitionDir + `leader-epoch-checkpoint`, regions: summedText, lastEntry: lastLine},
	{name: "txnindex-checkpoint", path: partitionDir + `txnindex-checkpoint`, regions: text, lastEntry: lastLine},
	{name: ".swap", path: partitionDir + `\d+\.swap`, regions: summedText},
	{name: ".log", path: partitionDir + `\d+\.log`, regions: segment, lastEntry: func(b []byte) int { return slices.Max(batchesOf(b)) }},
	{name: ".index", path: partitionDir + `\d+\.index`, regions: fields(8, "offset", 3, "position", 7), lastEntry: lastOf(8)},
	{name: ".timeindex", path: partitionDir + `\d+\.timeindex`, regions: fields(12, "year", 3, "time", 6, "offset", 11), lastEntry: lastOf(12)},
	{name: ".baseindex", path: partitionDir + `\d+\.baseindex`, regions: fields(12, "position", 3, "offset", 7, "checksum", 11), lastEntry: lastOf(12)},
	{name: ".txnindex", path: partitionDir + `\d+\.txnindex`, regions: fields(34, "producer", 9, "first offset", 17, "marker", 25, "stable offset", 33), lastEntry: lastOf(34)},
	{name: ".snapshot", path: partitionDir + `\d+\.snapshot`, regions: fields(0, "version", 1, "CRC", 2, "count", 9, "producer", 17, "sequence", 23, "offset", 31, "transaction", 55)},

	{name: "chunk.json", path: `index/[^/]+/[^/]+/chunk\.json`, regions: spread},
	{name: "pages.json.gz", path: `index/[^/]+/[^/]+/pages\.json\.gz`, regions: spread},
	{name: "root.bolt", path: `index/[^/]+/[^/]+/index/root\.bolt`, regions: spread, mapped: true},
	{name: ".zap", path: `index/[^/]+/[^/]+/index/[0-9a-f]+\.zap`, regions: spread, mapped: true},

	{name: "cache/", path: `cache/.*`, regions: spread, mapped: true},
}

var paths = func() (compiled []*regexp.Regexp) {
	for _, k := range kinds {
		compiled = append(compiled, regexp.MustCompile("^("+k.path+")$"))
	}
	return compiled
}()

func kindOf(name string) *kind {
	if i := slices.IndexFunc(paths, func(path *regexp.Regexp) bool { return path.MatchString(name) }); i >= 0 {
		return &kinds[i]
	}
	return nil
}

// Kinds returns the names of all kinds, and whether a node reads their content.
func Kinds() map[string]bool {
	read := map[string]bool{}
	for _, k := range kinds {
		read[k.name] = k.regions != nil
	}
	return read
}

var word = regexp.MustCompile(`[\w.-]+`)

// text flips the lowest bit of each word of the first and the last lines. A digit stays a digit, so the file still parses.
func text(content []byte) (regions []region) {
	const most = 5 // words from each end
	words := word.FindAllIndex(content, -1)
	for i, w := range words {
		if i < most || i >= len(words)-most {
			regions = append(regions, region{name: fmt.Sprint("word ", i), at: []int{w[0]}, mask: 1})
		}
	}
	return regions
}

// comparedText is text without a checksum, of which a node knows every word from its metadata.
func comparedText(content []byte) []region {
	regions := text(content)
	for i := range regions {
		regions[i].summed = true
	}
	return regions
}

// summedText is text with a trailer. A flip in the trailer's marker changes no content, and need not be noticed.
func summedText(content []byte) []region {
	marker := bytes.LastIndex(content, []byte("crc32c"))
	if marker < 0 {
		marker = lastLine(content)
	}
	regions := text(content)
	for i := range regions {
		regions[i].summed = regions[i].at[0] < marker
	}
	return regions
}

func lastLine(content []byte) int { return bytes.LastIndexByte(content[:len(content)-1], '\n') + 1 }

func lastOf(entryBytes int) func([]byte) int {
	return func(content []byte) int { return max(len(content)-entryBytes, 0) }
}

// spread is for a file that one checksum covers as a whole.
func spread(content []byte) (regions []region) {
	for _, percent := range []int{0, 25, 50, 75, 100} {
		regions = append(regions, region{name: fmt.Sprint("a bit at ", percent, " %"), at: []int{(len(content) - 1) * percent / 100}, mask: 1})
	}
	return regions
}

// fields takes names and positions. It flips the highest bit that is set there, in the first and the last entry if the
// file has entries, because a lower offset or time is what deletes records.
func fields(entryBytes int, layout ...any) func([]byte) []region {
	return func(content []byte) (regions []region) {
		starts := []int{0}
		if entryBytes > 0 && len(content) >= 2*entryBytes {
			starts = append(starts, len(content)-entryBytes)
		}
		for entry, start := range starts {
			for i := 0; i < len(layout); i += 2 {
				if at := start + layout[i+1].(int); at < len(content) {
					name := fmt.Sprint(layout[i], []string{"", " of the last entry"}[entry])
					regions = append(regions, region{name: name, at: []int{at}, mask: 1 << (bits.Len8(content[at]|1) - 1)})
				}
			}
		}
		return regions
	}
}

const batchHeaderBytes = 61

func batchesOf(content []byte) []int {
	starts := []int{0}
	for at := 0; at+batchHeaderBytes <= len(content); at += 12 + int(binary.BigEndian.Uint32(content[at+8:])) {
		if at > 0 {
			starts = append(starts, at)
		}
	}
	return starts
}

// segment flips the fields outside the CRC in the first, a middle and the last batch, and the others in the middle one.
func segment(content []byte) (regions []region) {
	starts := batchesOf(content)
	add := func(batch string, start int, field string, at int, mask byte) {
		if start+at < len(content) {
			regions = append(regions, region{name: field + " of the " + batch + " batch", at: []int{start + at}, mask: mask})
		}
	}
	for i, start := range []int{0, starts[len(starts)/2], starts[len(starts)-1]} {
		batch := []string{"first", "middle", "last"}[i]
		add(batch, start, "the base offset by 1", 7, 1)
		add(batch, start, "the base offset by 256", 6, 1)
		add(batch, start, "the length", 11, 4)
		add(batch, start, "the leader epoch", 15, 1)
		add(batch, start, "the last offset delta", 26, 1)
		if batch != "middle" {
			continue
		}
		add(batch, start, "the magic", 16, 1)
		add(batch, start, "the CRC", 18, 1)
		add(batch, start, "the control flag", 22, 0x20)
		add(batch, start, "the transactional flag", 22, 0x10)
		add(batch, start, "the first timestamp", 30, 0x80)
		add(batch, start, "the largest timestamp", 38, 0x80)
		add(batch, start, "the producer", 50, 1)
		add(batch, start, "the producer epoch", 52, 1)
		add(batch, start, "the sequence", 56, 1)
		add(batch, start, "the count", 60, 1)
		add(batch, start, "a record", 70, 1)
	}
	return regions
}

// after returns a region for the byte that lies skip bytes after each occurrence of needle, if there is one.
func after(content []byte, name, needle string, skip int, mask byte, summed bool) []region {
	r := region{name: name, mask: mask, summed: summed}
	for from := 0; ; {
		i := bytes.Index(content[from:], []byte(needle))
		from += i + len(needle)
		if i < 0 || from+skip >= len(content) {
			break
		}
		r.at = append(r.at, from+skip)
	}
	if len(r.at) == 0 {
		return nil
	}
	return []region{r}
}

func snapshotMeta(content []byte) (regions []region) {
	for _, field := range strings.Fields("Version Index Term ConfigurationIndex Size Suffrage") {
		regions = append(regions, after(content, field, `"`+field+`":`, 0, 1, true)...)
	}
	for _, field := range strings.Fields("ID Address CRC") {
		regions = append(regions, after(content, field, `"`+field+`":"`, 0, 1, true)...)
	}
	return append(regions, spread(content)...)
}

// raftStore finds the fields of entries by their names in msgpack, and the stable values by their keys.
func raftStore(content []byte) []region {
	regions := slices.Concat(
		after(content, "the data of entries", "\xa4Data", 12, 1, true),
		after(content, "a retention", "retention.ms\x0a", 0, 1, true),
		after(content, "the checksums of entries", "\xaaExtensions", 3, 1, true),
		after(content, "the indexes of entries", "\xa5Index", 0, 1, true),
		after(content, "the terms of entries", "\xa4Term", 0, 4, true),
		after(content, "the types of entries", "\xa4Type", 0, 1, true),
		after(content, "the current term", "CurrentTerm", 7, 4, true),
		after(content, "the vote", "LastVoteCand", 3, 1, true),
		after(content, "the term of the vote", "LastVoteTerm", 7, 1, true),
		after(content, "the summary", "Checksum", 7, 1, true),
		after(content, "the name of the log's bucket", "logs", -1, 1, false),
	)
	pageBytes := os.Getpagesize()
	for _, field := range []struct {
		name string
		at   int
	}{{"id", 0}, {"flags", 8}, {"count", 10}, {"first element", 20}} {
		r := region{name: "the " + field.name + " of the pages", mask: 1}
		for page := 2; (page+1)*pageBytes <= len(content); page++ {
			if binary.LittleEndian.Uint64(content[page*pageBytes:]) == uint64(page) {
				r.at = append(r.at, page*pageBytes+field.at)
			}
		}
		regions = append(regions, r)
	}
	for page := range min(2, len(content)/pageBytes) {
		const transactionID = 64
		regions = append(regions, region{name: fmt.Sprint("root ", page), at: []int{page*pageBytes + transactionID}, mask: 1})
	}
	return regions
}
