package main

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
)

const (
	kafkaVersion  = "4.4.0"
	fetchDeadline = 10 * time.Minute
	kafkaScript   = "integration/reference.sh" // runs Kafka behind the command line of chronik
)

// kafkas returns two configurations of Kafka: its defaults, and one thread per core of a small machine. Chronik is
// compared with the better one.
func kafkas() []product {
	kafka := product{
		name: "Kafka " + kafkaVersion, bin: kafkaScript,
		env:     []string{"CHRONIK_REFERENCE=" + kafkaVersion, "CHRONIK_REFERENCE_JVM=" + host.KafkaJVM},
		modes:   map[flushMode]string{flushOS: "log.flush.interval.messages=9223372036854775807", flushSync: "log.flush.interval.messages=1"},
		cluster: kafkaCluster, replicates: func(m member) string { return m.replication },
	}
	tuned := kafka
	tuned.name += ", 2 threads"
	tuned.settings = []string{"num.network.threads=2", "num.io.threads=2", "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1"}
	return []product{kafka, tuned}
}

// fetchKafka downloads Kafka's jars with Maven, unless they are cached.
func fetchKafka(ctx context.Context, log io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, fetchDeadline)
	defer cancel()
	fetch := exec.CommandContext(ctx, kafkaScript, "fetch")
	fetch.Env = append(fetch.Environ(), kafkas()[0].env...)
	fetch.Stdout, fetch.Stderr = log, log
	if err := fetch.Run(); err != nil {
		return fmt.Errorf("fetch Kafka: %w", err)
	}
	return nil
}
