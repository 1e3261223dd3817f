package quota

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/raftmeta"
)

// throttled counts throttle time by client. Clients choose their own ids, so only the first maxNamed get their own
// labels.
type throttled struct {
	seconds *prometheus.CounterVec

	mu    sync.Mutex // guards the field below
	named map[raftmeta.QuotaEntity]bool
}

const (
	maxNamed = 200
	others   = "(others)"
)

func newThrottled(reg prometheus.Registerer) *throttled {
	return &throttled{named: map[raftmeta.QuotaEntity]bool{}, seconds: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_quota_throttled_seconds_total",
		Help: "Throttle time given to clients, by quota and entity. Rising as fast as time: that client is constantly at its quota.",
	}, []string{"quota", "user", "client_id"})}
}

func (t *throttled) add(key raftmeta.QuotaKey, who *raftmeta.QuotaEntity, d time.Duration) {
	t.mu.Lock()
	if !t.named[*who] && len(t.named) < maxNamed {
		t.named[*who] = true
	}
	named := t.named[*who]
	t.mu.Unlock()
	user, client := others, others
	if named {
		user, client = strings.ToValidUTF8(who.User.Name, "?"), strings.ToValidUTF8(who.Client.Name, "?")
		if who.Tenant != "" {
			user = who.Tenant + "/" + user
		}
	}
	t.seconds.WithLabelValues(key.String(), user, client).Add(d.Seconds())
}
