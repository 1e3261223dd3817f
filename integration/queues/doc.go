// Package queues tests share groups on three nodes, with unmodified clients: Kafka's Java tools, franz-go and
// confluent-kafka for Python. `make test-full` adds the tests that start many JVMs.
package queues
