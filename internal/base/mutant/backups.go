package mutant

// The bugs of backups, each with the rule of docs/internals/format/backup.md that it breaks.
const (
	CutWhenAsked       Bug = "cut-when-asked"        // cut: markers of later decisions get into a backup
	CompactionNotHeld  Bug = "compaction-not-held"   // cut: a record makes way for one beyond the cut
	PurgeNotNoticed    Bug = "purge-not-noticed"     // cut: a copy keeps a record whose tombstone it never gets
	CommitUnfenced     Bug = "commit-unfenced"       // commit: two points build on the same one
	SweepIgnoresPoint  Bug = "sweep-ignores-point"   // sweep: objects of later points are deleted
	SweepDropsComplete Bug = "sweep-drops-complete"  // sweep: the newest complete point expires
	BuildsOnLostObject Bug = "builds-on-lost-object" // commit: a complete point refers to an object that is gone
	SweepPassesLock    Bug = "sweep-passes-lock"     // sweep: the objects of a point go although the bucket keeps its marker
)

// OfBackups lists them.
var OfBackups = []Bug{
	CutWhenAsked, CompactionNotHeld, PurgeNotNoticed, CommitUnfenced, SweepIgnoresPoint, SweepDropsComplete, BuildsOnLostObject,
	SweepPassesLock,
}
