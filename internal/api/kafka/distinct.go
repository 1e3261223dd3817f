package kafka

// distinct keeps the first element with each name, and reports which names were repeated. A request that names
// something twice gets one result for it, which in most APIs is an error about the duplicate.
func distinct[E any, N comparable](list []E, name func(*E) N) (kept []E, repeated map[N]bool) {
	seen := make(map[N]bool, len(list))
	kept, repeated = make([]E, 0, len(list)), map[N]bool{}
	for i := range list {
		n := name(&list[i])
		if seen[n] {
			repeated[n] = true
			continue
		}
		seen[n] = true
		kept = append(kept, list[i])
	}
	return kept, repeated
}

func itself[E any](e *E) E { return *e }
