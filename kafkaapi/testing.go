package kafkaapi

import "time"

// Doubt lets a run of another broker have been silent since a time, for tests of whole nodes. No product code calls it.
func (a *API) Doubt(broker int32, run int64, since time.Time) {
	a.livenessProbes.mu.Lock()
	defer a.livenessProbes.mu.Unlock()
	a.livenessProbes.of[broker] = &livenessProbe{suspicion: suspicion{run, a.host.Contact(), since}}
}

// Needs are the rights that each API asks for, by key, for the test of all of them. No product code calls it.
func Needs() map[int16][]Right {
	needs := map[int16][]Right{}
	for _, g := range (*API)(nil).all() {
		needs[g.Key] = g.each
		if g.first != nil {
			needs[g.Key] = append([]Right{*g.first}, g.each...)
		}
	}
	return needs
}

// AboutTheCluster tells of each API, by key, whether it is refused outside the default tenant.
func AboutTheCluster() map[int16]bool {
	about := map[int16]bool{}
	for _, g := range (*API)(nil).all() {
		about[g.Key] = g.whole
	}
	return about
}
