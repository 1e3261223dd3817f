package groups

import (
	"cmp"
	"log/slog"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxReasonBytes bounds what a client may write into the log, as Apache Kafka does.
const maxReasonBytes = 255

// cause describes why a group rebalances, and which member triggered it.
type cause struct {
	what                 string // what happened
	memberID, instanceID string
	clientID, clientHost string
	reason               string // the client's own words (KIP-800), if it gave any
}

// because names m as the cause of a rebalance. Its fields are copied, as m may be gone when they are logged.
func (m *member) because(what, reason string) cause {
	return cause{
		what: what, memberID: m.id, instanceID: m.instanceID, clientID: m.clientID, clientHost: m.clientHost, reason: reason,
	}
}

// rebalance describes the start of a rebalance, for logging.
type rebalance struct {
	cause
	from       State
	generation int32 // the generation that ends
}

func (r *rebalance) log(to *slog.Logger, key groupKey) {
	to.Info("group begins to rebalance", "tenant", key.tenant, "group", logText(key.id), "cause", r.what,
		"member", logText(r.memberID), "instance", logText(r.instanceID), "client", logText(r.clientID), "host", r.clientHost,
		"reason", cmp.Or(logText(r.reason), "not provided"), "state", r.from.String(), "generation", r.generation)
}

// logText shortens a client's text and puts it on one line, so that it is safe for any log handler.
func logText(text string) string {
	if end := maxReasonBytes; len(text) > end {
		for end > 0 && !utf8.RuneStart(text[end]) {
			end--
		}
		text = text[:end]
	}
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}
