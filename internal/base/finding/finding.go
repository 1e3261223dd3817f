// Package finding names what a node can find wrong with itself. Each service adds its findings to a Report, from the same
// values that it exports as metrics. Package health gives each Kind its severity, runbook and wording.
package finding

import (
	"path"
	"slices"
)

// Kind is a kind of problem. Nodes exchange its value, so that never changes.
type Kind string

// The kinds in a Report.
const (
	OutOfTouch         Kind = "out_of_touch"
	Unwell             Kind = "node_unwell"
	LinkBroken         Kind = "link_broken"
	DirectoryFailed    Kind = "directory_failed"
	DiskFull           Kind = "disk_full"
	DiskFillsUp        Kind = "disk_fills_up"
	DiskFilled         Kind = "disk_filled"
	Unlimited          Kind = "unlimited_growth"
	ClockAhead         Kind = "clock_ahead"
	NotCreated         Kind = "not_created"
	NoRoom             Kind = "no_room"
	Damaged            Kind = "damaged"
	Hanging            Kind = "hanging_transaction"
	CertificateExpired Kind = "certificate_expired"
	CertificateExpires Kind = "certificate_ends"
	NotSettled         Kind = "not_settled"
	SearchBehind       Kind = "search_behind"
	SearchIncomplete   Kind = "search_incomplete"
	SearchNeedsUpgrade Kind = "search_needs_upgrade"
	SavedSearchFails   Kind = "saved_search_fails"
	NotificationsFail  Kind = "notifications_fail"
	ShortRetention     Kind = "short_retention"
	LongRetention      Kind = "long_retention"
	MissingPolicy      Kind = "missing_policy"
	RecordsMissed      Kind = "records_missed"
	GroupBehind        Kind = "group_behind"
	DeadLettersOwed    Kind = "dead_letters"
	JobsLost           Kind = "jobs_lost"
	CompactionOverdue  Kind = "compaction_overdue"
	MirrorUnhealthy    Kind = "mirror_unhealthy"
	MirrorSkipped      Kind = "mirror_skipped"
	HandlerBug         Kind = "handler_bug"
)

// The kinds in Stores.
const (
	BackupStale    Kind = "backup_stale"
	BackupDamaged  Kind = "backup_damaged"
	TieringStalled Kind = "tiering_stalled"
	ObjectsMissing Kind = "objects_missing"
	StoreNotOwned  Kind = "store_not_owned"
)

// Report is what one node finds wrong with itself. Nodes exchange it as JSON, and ignore the kinds that they do not know.
type Report map[Kind]Finding

// Finding says what a problem affects on one node. A tenant's topic or group is named as in acme/orders.
type Finding struct {
	Topics []string `json:"topics,omitempty"`
	Groups []string `json:"groups,omitempty"`
	Peers  []int32  `json:"peers,omitempty"` // of LinkBroken
	Detail string   `json:"detail,omitempty"`
}

// maxNames bounds the topics and the groups of a Finding, so that a Report fits into a peer message.
const maxNames = 100

// Add records a problem that affects a topic and a group of a tenant. Each may be "".
func (r Report) Add(kind Kind, tenant, topic, group string) {
	with := func(names []string, name string) []string {
		if name == "" || len(names) == maxNames {
			return names
		}
		if tenant != "" {
			name = path.Join(tenant, name)
		}
		if slices.Contains(names, name) {
			return names
		}
		return append(names, name)
	}
	f := r[kind]
	f.Topics = with(f.Topics, topic)
	f.Groups = with(f.Groups, group)
	r[kind] = f
}

// Explain records a problem with a text that follows its summary. The first text of a kind stays.
func (r Report) Explain(kind Kind, detail string) {
	f := r[kind]
	if f.Detail == "" {
		f.Detail = detail
	}
	r[kind] = f
}

// Stores is what is wrong with backups and tiered storage, and what may become so. Nodes exchange it as JSON.
type Stores struct {
	Problems, Warnings []string
	// Kinds has the kind of each text that has a runbook.
	Kinds map[string]Kind `json:",omitempty"`
}

// Problem adds a problem, unless text is empty.
func (s *Stores) Problem(kind Kind, text string) { s.add(&s.Problems, kind, text) }

// Warn adds a warning, unless text is empty. kind may be empty.
func (s *Stores) Warn(kind Kind, text string) { s.add(&s.Warnings, kind, text) }

func (s *Stores) add(to *[]string, kind Kind, text string) {
	if text == "" {
		return
	}
	if at, found := slices.BinarySearch(*to, text); !found {
		*to = slices.Insert(*to, at, text)
	}
	if kind == "" {
		return
	}
	if s.Kinds == nil {
		s.Kinds = map[string]Kind{}
	}
	s.Kinds[text] = kind
}

// Merge adds what another node has found.
func (s *Stores) Merge(other Stores) {
	for _, text := range other.Problems {
		s.Problem(other.Kinds[text], text)
	}
	for _, text := range other.Warnings {
		s.Warn(other.Kinds[text], text)
	}
}
