// Package fleet runs several nodes as local processes, with a network between them that the caller can break. Node N
// listens on 127.0.0.N. Traffic to its peer port goes through a proxy, which knows both ends of every connection.
//
// Gossip and client ports are reached directly, because gossip never fences a node and clients should see the real
// nodes.
//
// Every node dies with the process that started it. A Fleet must still be closed, to end its goroutines.
package fleet
