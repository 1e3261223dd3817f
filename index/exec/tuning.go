package exec

import "github.com/chronik-stream/chronik/index/segment"

// tuning has the sizes, thresholds and shortcuts that make a search fast. None of them may change a hit, a score or an
// aggregation. They only decide how far a total is counted where the request allows a lower bound.
//
// A node always uses defaultTuning. Tests generate others, so that a few hundred records reach the paths that otherwise need
// millions, and in every combination. So a new threshold or shortcut belongs here. The exceptions are Limits.TermBytes, which
// merges need too, and the block sizes of the stored format.
type tuning struct {
	shortcuts

	// Cursors.
	blockDocs      int    // documents that are read at once; from segment.BlockDocs to segment.ManyDocs
	windowDocs     uint64 // documents that a union processes together; a power of two from 64 to maxWindowDocs
	manyScored     int    // individual scores after which scoring the whole block of a term pays off
	manyRangeTerms uint64 // terms above which a search by score does not count all documents of a range
	fewLive        uint64 // the ratio of all documents to the live ones from which a query looks up the latter; above 0

	// Hits.
	fewMatches    uint64 // cost so little that a search by offset reads all, and has their exact number
	rangeGrowth   int    // the factor by which a scanRange grows after it had too few hits; above 1
	matchesPerHit int    // above which ranks save enough sort keys
	waitingPerHit int    // contenders that wait for later rivals, for each hit and each document of a block; above 0
	spareGroups   int    // groups of collapse that may accumulate before the last ones are dropped
	shareEvery    int64  // checked hits after which the count is shared with other chunks; above 0

	maxPivotLists int // fields that are asked for a phrase or a pattern without a field

	// A table for the ordinals of a column pays off up to so many of them for each matching document.
	byOrdinal    float64 // if each entry costs as much as a document would without it
	byBlock      float64 // if it is filled a block of the dictionary at a time
	byCounter    float64 // if an entry only counts, and saves a bucket
	freeOrdinals float64 // in addition, however few documents match

	// Aggregations.
	spareBuckets     int    // may accumulate before the last ones are dropped
	countedTerms     uint64 // from which terms are counted by ordinal
	rankedTerms      int    // above which a terms aggregation takes two passes
	docsPerBucket    uint64 // documents that are counted in the time that making, merging and sending a bucket takes
	negligibleRatio  int64  // of the last wanted term's count to that of a negligible one; above 0
	termGrowth       int    // the factor by which the terms of a composite page grow while it is not full; above 1
	maxClassSpans    int    // bounds the cost of inserting one; times follow the log, so those that are dropped rarely return
	docsPerClassSpan int    // documents that get their keys in the time that finding a span takes; above 0
	freeClassSpans   uint32 // are found before that ratio is known
	maxClassCells    int    // bounds the tables of combinedClasses; documents with further combinations have no class
}

// shortcuts can each be turned off. The zero value is the plain form of a search, which visits every match by itself.
//
// A shortcut stays only if it about halves the CPU time of some row of bench/search. The least gain is that of keepByColumn.
type shortcuts struct {
	fillBlocks     bool // count and aggregate in blocks; see cursor_blocks.go
	keepByColumn   bool // look up the candidates of a conjunction in a column; see segment.Postings.Keep
	rarestWord     bool // see checked.rarestWordSuffices
	unions         bool // see union
	skipByScore    bool // see chooser
	scanRanges     bool // see run.nextRange
	ranks          bool // see ranker
	cutoffs        bool // see cutoffs
	anyPath        bool // see any_path.go
	knownCounts    bool // take totals and terms from the dictionary; see whole.go
	classes        bool // see classifier
	compositePages bool // see agg_composite_page.go
}

func defaultTuning() tuning {
	return tuning{
		shortcuts: shortcuts{
			fillBlocks: true, keepByColumn: true, unions: true, skipByScore: true, scanRanges: true, ranks: true, cutoffs: true,
			rarestWord: true, anyPath: true, knownCounts: true, classes: true, compositePages: true,
		},
		blockDocs: segment.ManyDocs, windowDocs: maxWindowDocs, manyScored: 8, manyRangeTerms: 1024, fewLive: 4,
		fewMatches: 1024, rangeGrowth: 16, matchesPerHit: 4, waitingPerHit: 16, spareGroups: 64, shareEvery: 256,
		maxPivotLists: 32,
		byOrdinal:     0.5, byBlock: 2, byCounter: 16, freeOrdinals: 64,
		spareBuckets: 1000, countedTerms: 1000, rankedTerms: defaultTerms, docsPerBucket: 64, negligibleRatio: 8, termGrowth: 8,
		maxClassSpans: 4096, docsPerClassSpan: 32, freeClassSpans: 16, maxClassCells: 1 << 20,
	}
}
