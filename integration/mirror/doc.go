// Package mirror tests mirror topics on three nodes against Apache Kafka, with real clients.
//
// By default the source is one Kafka 4.4 broker, and the slow tests are skipped. `make test-full` sets CHRONIK_FULL,
// which runs them all: on Kafka 4.4 with two brokers, and some also on Kafka 3.9 and on Kafka 2.8 with ZooKeeper.
//
// The tests share the clusters. Each has its own topics and its own source file, and those that kill a process do not
// run in parallel. A mirror connects with TLS and SCRAM, and has only the documented permissions, unless a test watches
// its requests through a proxy.
package mirror
