// Package sick tests the promise of docs/operate/reliability.md: one faulty node or link stops writes, consumer groups, _bulk and
// searches for less than ten seconds, loses nothing, and is the only one that `chronik status` names. It also tests that a cluster
// which is only slow moves nothing.
//
// The nodes have their default configs. Each scenario runs in a process of its own, with its own network and mount namespaces,
// so its firewall rules and frozen file systems affect nothing else. That needs root.
package sick
