//go:build !race

package cluster

// raceEnabled is true if the race detector is on.
const raceEnabled = false
