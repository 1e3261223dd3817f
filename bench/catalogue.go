package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/load"
)

// experiment is one case of a workload. It gets a new target that has not been started.
type experiment interface {
	run(context.Context, *lab, Target, *workload) ([]Row, error)
}

// catalogue lists all experiments in the order in which they run. The bars are Chronik's targets relative to Kafka.
func catalogue() []workload {
	var all []workload
	add := func(w workload, e experiment, modes ...flushMode) {
		for _, mode := range modes {
			w.Flush, w.run = mode, e.run
			_, cold := e.(coldCase)
			w.Owned = strings.HasPrefix(w.ID, "R") || w.Cluster || cold
			w.Fresh = strings.HasPrefix(w.ID, "R") || strings.ContainsAny(w.ID[:1], "NSI")
			all = append(all, w)
		}
	}
	for _, size := range []int{100, 1024} {
		for _, acks := range []int16{1, -1} {
			// In os mode, acks=all costs no more than acks=1 with one replica, so --quick runs only one of them.
			p := produceCase{valueBytes: size, batchBytes: 16 << 10, acks: acks, partitions: 12, connections: 4, inFlight: 5}
			w := workload{ID: "P1", Case: fmt.Sprintf("%d B, 16 KiB batches, 12 partitions, acks=%s", size, ackName(acks))}
			w.Quick, w.Main, w.Bars = acks == 1, acks == 1 && size == 100, ratioBars(brokerCPU, 0.7, 0.4)
			add(w, p, flushOS)
			w.Quick, w.Main = acks == -1, acks == -1 && size == 100
			w.Bars = map[string]bar.Bar{throughput: {Value: 1.5, Stretch: 3, AtLeast: true}, p99: {Value: 1, Stretch: 0.33}}
			add(w, p, flushSync)
		}
	}
	spread := produceCase{valueBytes: 100, batchBytes: 16 << 10, acks: -1, partitions: 1, connections: 4, inFlight: 5}
	add(workload{ID: "P1", Case: "100 B, 16 KiB batches, 1 partition, acks=all"}, spread, flushSync)
	spread.partitions = 100
	add(workload{ID: "P1", Case: "100 B, 16 KiB batches, 100 partitions, acks=all",
		Bars: map[string]bar.Bar{throughput: {Value: 1.5, Stretch: 5, AtLeast: true}, p99: {Value: 1, Stretch: 0.33}}}, spread, flushSync)
	spread.partitions = 1000
	add(workload{ID: "P1", Case: "100 B, 16 KiB batches, 1,000 partitions, acks=all", Bars: ratioBars(brokerCPU, 0.7, 0.4)}, spread, flushOS)
	for _, acks := range []int16{1, -1} {
		p := produceCase{valueBytes: 100, acks: acks, partitions: 12, connections: 4, inFlight: 5}
		w := workload{ID: "P2", Quick: true, Main: acks == 1, Case: fmt.Sprintf("100 B, one record per request, 12 partitions, acks=%s", ackName(acks))}
		if acks == 1 {
			w.Bars = ratioBars(brokerCPU, 0.5, 0.25)
		}
		add(w, p, map[int16]flushMode{1: flushOS, -1: flushSync}[acks])
	}
	crowd := produceCase{valueBytes: 100, acks: 1, partitions: 12, connections: 64, inFlight: 5}
	add(workload{ID: "P2", Case: "100 B, one record per request, 12 partitions, acks=1, 64 connections", Bars: ratioBars(brokerCPU, 0.5, 0.25)}, crowd, flushOS)
	for _, codec := range []load.Codec{load.LZ4, load.Zstd} {
		p := produceCase{valueBytes: 100, batchBytes: 1 << 20, codec: codec, acks: 1, partitions: 12, connections: 4, inFlight: 5}
		add(workload{ID: "P3", Case: fmt.Sprintf("100 B, 1 MiB batches in %s, 12 partitions, acks=1", codec)}, p, flushOS)
	}
	reading := map[string]bar.Bar{throughput: {Value: 1, Stretch: 1.3, AtLeast: true}, brokerCPU: {Value: 1, Stretch: 0.7}}
	add(workload{ID: "C1", Quick: true, Main: true, Case: "catch up, warm, 1 consumer", Bars: reading}, catchUpCase{consumers: 1}, flushOS)
	add(workload{ID: "C1", Case: "catch up, warm, 8 consumers", Bars: reading}, catchUpCase{consumers: 8}, flushOS)
	add(workload{ID: "C1", Case: "catch up, cold, 1 consumer"}, coldCase{consumers: 1}, flushOS)
	add(workload{ID: "C1", Case: "catch up, cold, 8 consumers"}, coldCase{consumers: 8}, flushOS)
	for _, rate := range []int{10_000, 25_000, 50_000, 100_000} {
		e := endToEndCase{rate: rate, perBatch: 10, valueBytes: 100}
		w := workload{ID: "L1", Quick: rate == 10_000, Case: fmt.Sprintf("end to end, %dk msg/s in batches of 10, acks=all", rate/1000)}
		w.Bars = map[string]bar.Bar{p50: {Value: 1, Stretch: 0.7}, p99: {Value: 1, Stretch: 0.5}, p999: {Value: 1, Stretch: 0.33}}
		w.Main = rate == 50_000
		add(w, e, flushOS)
		w.Main = false
		if rate <= 50_000 {
			add(w, e, flushSync)
		}
	}
	patient := endToEndCase{rate: 50_000, perBatch: 10, valueBytes: 100, minBytes: 64 << 10}
	add(workload{ID: "L1", Case: "end to end, 50k msg/s in batches of 10, acks=all, fetch.min.bytes=65536"}, patient, flushOS)
	slow := endToEndCase{rate: 10_000, perBatch: 10, valueBytes: 100}
	add(workload{ID: "L2", Case: "end to end, 10k msg/s in batches of 10, acks=all, beside a catch-up"}, besideCatchUpCase{slow}, flushOS)
	rolling := endToEndCase{rate: 50_000, perBatch: 10, valueBytes: 100, configs: map[string]string{"segment.bytes": "1048576"}}
	add(workload{ID: "L2", Case: "end to end, 50k msg/s in batches of 10, acks=all, segments of 1 MiB"}, rolling, flushOS)
	indexed := endToEndCase{rate: 10_000, perBatch: 10, valueBytes: 100, configs: map[string]string{"search.enable": "true"}}
	add(workload{ID: "L2", Case: "end to end, 10k msg/s in batches of 10, acks=all, while they are indexed", Alone: true}, indexed, flushOS)
	add(workload{ID: "L2", Case: "end to end, 10k msg/s in batches of 10, acks=all, beside 100 groups that commit all the time"}, besideCommitsCase{slow, 100}, flushOS)
	add(workload{ID: "L2", Case: "end to end, 10k msg/s in batches of 10, acks=all, beside snapshots of the metadata log", Long: 30 * time.Second}, besideCommitsCase{slow, 1}, flushOS)
	for _, slow.consumers = range []int{10, 50} {
		add(workload{ID: "C2", Case: fmt.Sprintf("end to end, 10k msg/s in batches of 10, acks=all, %d consumers", slow.consumers)}, slow, flushOS)
	}
	add(workload{ID: "R1", Quick: true, Main: true, Case: "start on an empty directory", Bars: ratioBars(toFirstProduce, 0.2, 0.1)}, emptyStartCase{}, flushSync)
	add(workload{ID: "R1", Quick: true, Case: "start after kill -9", Bars: ratioBars(toReady, 1, 0.3)}, killedStartCase{}, flushOS)
	idle := map[string]bar.Bar{emptyMemory: {Value: 0.2, Stretch: 0.1}, fullMemory: {Value: 0.2}}
	add(workload{ID: "N1", Case: "100 idle connections", Bars: idle}, idleCase{connections: 100}, flushSync)
	add(workload{ID: "N1", Quick: true, Main: true, Case: "1,000 idle connections", Bars: idle}, idleCase{connections: 1000}, flushSync)
	add(workload{ID: "N1", Case: "4,000 idle connections", Bars: idle}, idleCase{connections: 4000}, flushSync)
	steady := produceCase{perSecond: 100e6, valueBytes: 1024, batchBytes: 16 << 10, acks: 1, partitions: 12, connections: 4, inFlight: 5}
	add(workload{ID: "S1", Case: "1024 B, 100 MB/s in 16 KiB batches, 12 partitions, acks=1", Bars: ratioBars(resident, 0.2, 0.15)}, steady, flushOS)
	add(workload{ID: "I1", Case: "1,000 idle partitions, 100 waiting consumers", Bars: ratioBars(idleShare, 0.5, 0.2)}, waitingCase{1000, 100}, flushSync)
	add(workload{ID: "R1", Case: "start with 10,000 partitions", Bars: map[string]bar.Bar{toAllServed: {Value: 0.5}}}, manyStartCase{10_000}, flushOS)
	sustained := produceCase{valueBytes: 100, batchBytes: 16 << 10, acks: 1, partitions: 12, connections: 4, inFlight: 5, recycle: true}
	add(workload{ID: "P1", Case: "100 B, 16 KiB batches, 12 partitions, acks=1, for a minute", Long: time.Minute, Recycle: true,
		Bars: map[string]bar.Bar{throughput: {Value: 2, AtLeast: true}}, OwnBars: map[string]bar.Bar{throughput: {Value: 1e6, AtLeast: true}}}, sustained, flushOS)
	replicated := produceCase{valueBytes: 100, batchBytes: 16 << 10, acks: -1, partitions: 12, connections: 4, inFlight: 5}
	add(workload{ID: "T1", Cluster: true, Case: "3 brokers, 3 replicas: 100 B, 16 KiB batches, 12 partitions, acks=all", Bars: ratioBars(brokerCPU, 1, 0.6)}, replicated, flushOS, flushSync)
	live := endToEndCase{rate: 100_000, perBatch: 100, valueBytes: 100}
	add(workload{ID: "T1", Cluster: true, Case: "3 brokers, 3 replicas: end to end, 100k msg/s in batches of 100, acks=all"}, live, flushSync)
	add(workload{ID: "T1", Cluster: true, Case: "3 brokers, 3 replicas: end to end, 100k msg/s in batches of 100, acks=all, for 5 minutes", Long: 5 * time.Minute, Alone: true,
		OwnBars: map[string]bar.Bar{throughput: {Value: 99_900, AtLeast: true}, p99: {Value: 50}}}, live, flushSync)
	for _, e := range []endToEndCase{{rate: 10_000, perBatch: 10, valueBytes: 200}, {rate: 200, perBatch: 1, valueBytes: 200}} {
		add(workload{ID: "Q1", Cluster: true, Case: fmt.Sprintf("3 brokers, 3 replicas: end to end, %d msg/s of 200 B in batches of %d, acks=all", e.rate, e.perBatch),
			Bars: ratioBars(brokerCPU, 0.45, 0.3)}, e, flushDefault)
	}
	add(workload{ID: "Q1", Cluster: true, Case: "3 brokers, 3 replicas: 12 partitions, no clients"}, quietCase{}, flushDefault)
	for _, delay := range []time.Duration{0, time.Millisecond, 5 * time.Millisecond} {
		for _, inFlight := range []int{1, 5} {
			pipelined := produceCase{valueBytes: 100, batchBytes: 16 << 10, acks: -1, partitions: 12, connections: 1, inFlight: inFlight}
			w := workload{ID: "P4", Cluster: true, Delay: delay, Case: fmt.Sprintf("3 brokers %d ms apart, 3 replicas: 100 B, 16 KiB batches, acks=all, one connection, %d in flight",
				delay.Milliseconds(), inFlight)}
			if inFlight == 5 && delay == time.Millisecond {
				w.Bars = map[string]bar.Bar{throughput: {Value: 2, Stretch: 4, AtLeast: true}}
			}
			add(w, pipelined, flushOS)
		}
	}
	add(workload{ID: "G1", Cluster: true, Case: "3 brokers: 100 groups commit once a second", Bars: map[string]bar.Bar{p50: {Value: 1}}}, groupsCase{100, 1}, flushOS, flushSync)
	add(workload{ID: "G1", Cluster: true, Case: "3 brokers: 100 groups commit all the time",
		Bars: map[string]bar.Bar{throughput: {Value: 2, AtLeast: true}}}, groupsCase{100, 0}, flushOS, flushSync)
	add(workload{ID: "G1", Cluster: true, Case: "3 brokers: 1,000 groups commit once a second", Bars: map[string]bar.Bar{p50: {Value: 1}}}, groupsCase{1000, 1}, flushOS, flushSync)
	add(workload{ID: "G1", Cluster: true, Case: "3 brokers: 100 groups of 10 members join at once"}, rebalanceCase{100, 10}, flushOS, flushSync)
	for _, c := range []transactionsCase{{4, 1}, {4, 100}, {4, 10_000}} {
		add(workload{ID: "X1", Cluster: true, Case: fmt.Sprintf("3 brokers, 3 replicas: %d producers, transactions of %d records", c.producers, c.records),
			Bars: map[string]bar.Bar{p50: {Value: 0.5}, throughput: {Value: 2, AtLeast: true}}}, c, flushOS, flushSync)
	}
	add(workload{ID: "X1", Cluster: true, Case: "3 brokers, 3 replicas: 64 producers, transactions of 1 record"}, transactionsCase{64, 1}, flushOS)
	for _, c := range []client{javaProducer, javaConsumer, kgoProducer{}, kcatProducer, kcatConsumer} {
		_, ours := c.(kgoProducer) // in this process
		add(workload{ID: "K1", Case: c.name() + ", 100 B, 12 partitions", Tools: !ours}, clientCase{10_000_000, c}, flushOS)
	}
	add(workload{ID: "K1", Case: "Kafka's EndToEndLatency, 100 B, acks=all", Tools: true}, javaLatencyCase{5000}, flushOS, flushSync)
	return all
}

func ratioBars(figure string, first, goal float64) map[string]bar.Bar {
	return map[string]bar.Bar{figure: {Value: first, Stretch: goal}}
}

func ackName(acks int16) string {
	if acks == -1 {
		return "all"
	}
	return fmt.Sprint(acks)
}

// choose filters the catalogue by the options.
func choose(o options) ([]workload, error) {
	all := catalogue()
	var ids []string
	for _, w := range all {
		ids = append(ids, w.ID)
	}
	for _, id := range o.Only {
		if !slices.Contains(ids, id) {
			return nil, fmt.Errorf("--only: there is no workload %q, only %s", id, strings.Join(slices.Compact(ids), ", "))
		}
	}
	kept := slices.DeleteFunc(all, func(w workload) bool {
		switch {
		case w.Tools && !o.Kafka,
			len(o.Only) > 0 && !slices.Contains(o.Only, w.ID),
			!strings.Contains(w.Case, o.Case),
			len(o.Only) == 0 && o.Quick && !o.paired() && !w.Quick,
			len(o.Only) == 0 && o.Quick && o.paired() && !w.Main,
			len(o.Modes) > 0 && o.Broker == "" && !slices.Contains(o.Modes, w.Flush),
			o.Idle > 0 && w.Fresh,
			o.Broker != "" && w.Owned:
			return true
		}
		return false
	})
	if len(kept) == 0 {
		return nil, errors.New("no experiment has all that was asked for; see --list")
	}
	if o.Broker != "" {
		kept = withoutModes(kept)
	}
	if o.besideChronik() {
		for i := range kept { // the bars are for ratios to Kafka
			kept[i].Alone, kept[i].Bars, kept[i].OwnBars = false, nil, nil
		}
	}
	return kept, nil
}

// withoutModes keeps each case once, for a broker whose flush mode bench does not control.
func withoutModes(list []workload) []workload {
	var once []workload
	for _, w := range list {
		w.Flush = flushAsIs
		if !slices.ContainsFunc(once, func(o workload) bool { return o.ID == w.ID && o.Case == w.Case }) {
			once = append(once, w)
		}
	}
	return once
}
