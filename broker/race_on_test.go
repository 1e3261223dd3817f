//go:build race

package broker

// raceEnabled is true if the race detector is on, which makes tests several times slower.
const raceEnabled = true
