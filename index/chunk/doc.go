// Package chunk stores the index of one replica as a sequence of chunks, each a Bleve index over a contiguous range of
// offsets. The owner reads the log and schedules the work; this package has no access to logs, the network or queries.
// Whatever is lost here is indexed again from the log.
//
//	start                                                        next
//	  [ sealed )[ sealed )[ gap, being filled )[ sealed )[ being built …
//
// Invariants:
//
//   - The list of chunks has no gaps. Each chunk begins where the previous one ends, and the last is open-ended. A
//     range that is not indexed is represented by an incomplete chunk: see Pending. It keeps the time bounds of the
//     chunk that it replaces, so that searches of other times are complete.
//   - All chunks have this release's Layout: see layout.go.
//   - A chunk's documents and its checkpoint are written in one batch. Whatever a crash leaves, the index has
//     exactly the documents below the checkpoint.
//   - Every offset is indexed by one chunk, or served by one while another is built to replace it.
//   - A record that has no document because it is too large or cannot be decoded lies within Info.Omitted of its chunk.
//   - A sealed chunk is read-only. To delete from it, it is unsealed and then sealed again.
//
// # What the owner does
//
// After Open, DeleteBefore the log's start; TruncateTo the log's end, or to where its leader epochs part from
// Checkpoint. Then, again and again: take the first range of Pending, or Next; read the log there; Index. After
// an error wait, and ask Pending and Next again. Beside it Seal while there is something Unsealed, Scrub,
// CloseIdle, and Rebuild the first range of Stale when there is time for it. Another replica's chunks can be copied instead of
// indexed: Offer and Read there, ParseOffer and Copy here.
//
// # On disk
//
// DIR/<base, 20 digits>-<n> holds one chunk: index/ belongs to Bleve, chunk.json is the manifest, and
// pages.json.gz has optional checksums (pages.go). n increases with every new directory, so of two with the same base,
// the one with the larger n is newer. new-… is being copied from another node, and del-… is being deleted.
// bad-… was found corrupt; the newest is kept for six days.
//
// # What a crash leaves
//
// A batch is searchable before it is on disk (unsafe_batch). After a crash, Next goes back to what was on disk, and the
// owner reindexes the rest.
//
//	create    the directory without chunk.json and index is removed
//	roll      1 the next chunk is made   2 chunk.json of the one before gets its end
//	          before 2: its end is where the next one begins. If its last batches are lost: Pending
//	seal      1 merge, flush   2 close, read what is on disk   3 chunk.json gets state and CRCs
//	          before 3: it is complete, and Seal begins again
//	replace   1 another chunk with the same base is made   2 it is filled and sealed   3 the old one is removed
//	          before 2: the old one answers, the new one is Pending   before 3: Open removes the old one
//	quarantine  1 an empty chunk is made   2 the corrupt one is renamed
//	          before 2: as in replace; the corruption is met again
//	layout    1 an empty chunk is made, with the extent of the one that has another Layout   2 that one is dropped
//	          before 2: Open does it again
//	copy      1 files come into new-…   2 a chunk is made for what follows   3 chunk.json is added, and new-… renamed
//	          4 the chunk before gets its end, or the one that was being built there is removed
//	          before 3: new-… is removed, and the rest as after a roll   before 4: Open does it
//	drop      1 renamed to del-…   2 the last view is released   3 removed
//	          before 1: the owner calls DeleteBefore or TruncateTo again   after 1: Open removes it
//	truncate  1 chunks above are dropped, newest first   2 chunk.json of the last gets its end, and loses its seal
//	          3 what lies above that is deleted, durably   4 a new chunk is made
//	          before 2: Next is above the end of the log, and the owner truncates again   after 2: Open goes on
//	delete    1 chunk.json loses its seal   2 ids are deleted, durably   3 sealed again
//	          before 2: the owner calls DeleteBefore again at the log's start; what compaction took is a hit
//	          whose record is gone   before 3: as in seal
//
// # Corruption
//
// Bleve and bbolt verify no checksums and trust the lengths that they read, so a flipped bit could crash the process
// at every start. Before an index is opened for writing, all of it is therefore verified: root.bolt page
// by page (checkBolt), each segment against its CRC, and then the newest snapshot's documents against its checkpoint.
// A sealed one is compared with chunk.json: root.bolt whenever it is opened, and segments by Scrub. Until that has
// passed after a start, a search checks the pages that it reads, or else the whole segment.
// What does not match, and any open that panics or fails by itself, is quarantined and becomes a range of
// Pending. Errors of the machine, such as too few descriptors, are returned instead.
//
// An error in one of Bleve's goroutines, which would retry forever, closes the index and reopens it from disk. A full
// disk therefore costs a few batches, not the chunk. A memory fault in such a goroutine is unrecoverable; it occurs if
// a segment is truncated while mapped, or if the disk cannot read it.
//
// # Goroutines and locks
//
// The callers' own do the work. A Set starts short ones only, to heal what failed and to remove what was
// dropped, and Close waits for them. A call of Bleve that does not come back is given up after a time, and
// counted (Stats.Abandoned): its goroutine is lost. Locks are taken in this order: Set.writer, chunk.gate (of
// a replacement before that of the old one), Set.mu, handle.mu or Pool.mu.
package chunk
