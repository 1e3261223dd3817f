package kafka

// Needs returns the permissions that each API requires, by key. It is only for the test that covers all APIs.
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

// AboutTheCluster reports for each API, by key, whether it is denied outside the default tenant.
func AboutTheCluster() map[int16]bool {
	about := map[int16]bool{}
	for _, g := range (*API)(nil).all() {
		about[g.Key] = g.whole
	}
	return about
}
