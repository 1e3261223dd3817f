//go:build !race

package log

// raceEnabled reports that the race detector is on, which makes tests several times slower.
const raceEnabled = false
