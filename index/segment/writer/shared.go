package writer

// Many terms of a segment have exactly the same documents: a word in its field and in _value, a value and its only word,
// the words of one log statement. The data of such posting lists is written once, and later terms refer to it. Each
// keeps its own dictionary entry and block heads, so a search does the same work, and gets the same scores.

// sharedLists remembers where the data of the posting lists of a segment is.
type sharedLists struct {
	least int            // the size from which data is shared
	at    map[string]int // by data
	bytes int            // of at
}

const (
	// leastShared is about twice the size of a reference.
	leastShared = 12
	// docsPerByte raises that limit in a large segment, where the many short lists would fill the table for little gain.
	docsPerByte = 4096
	// maxSharedBytes bounds the table, whose entries take sharedEntryBytes beside their data.
	maxSharedBytes   = 32 << 20
	sharedEntryBytes = 64
)

// newSharedLists returns the table for a segment of docs documents.
func newSharedLists(docs int) sharedLists {
	return sharedLists{least: max(leastShared, docs/docsPerByte), at: map[string]int{}}
}

// find returns where the segment already has data.
func (s *sharedLists) find(data []byte) (at int, ok bool) {
	if len(data) >= s.least {
		at, ok = s.at[string(data)]
	}
	return at, ok
}

// add records where data is written.
func (s *sharedLists) add(data []byte, at int) {
	if cost := len(data) + sharedEntryBytes; len(data) >= s.least && s.bytes+cost <= maxSharedBytes {
		s.at[string(data)] = at
		s.bytes += cost
	}
}
