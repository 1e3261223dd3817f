//go:build !race

package sim

// raceEnabled reports that the race detector is on, which makes tests several times slower.
const raceEnabled = false
