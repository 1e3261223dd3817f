// Command bench measures a broker process over loopback: its throughput, CPU, memory and latency. With --kafka it runs
// the same workloads on Apache Kafka and prints the ratios, which is what `make bench` does. --help lists the flags.
//
// A result is printed only if its run was verified: no error codes, each base offset acknowledged once and without
// gaps, end offsets that match the acknowledgments, and sampled batches that equal the ones sent. Otherwise the row
// shows the error.
//
// Each experiment has its own broker and data directory. The first result is the broker's CPU per million messages,
// which depends least on the machine's other load. A row is marked if other processes used more than a tenth of the
// machine. Compare only ratios within one run, because absolute results depend on the machine and the hour.
//
//	P1  produce as fast as possible: 16 KiB batches, 4 connections with 5 requests in flight, 12 partitions
//	P2  the same with one record per request
//	P3  the same with compressed batches of 1 MiB
//	C1  catch up: read a topic from its start to its end, from the page cache or from the disk
//	L1  end-to-end latency at a fixed rate, from the intended send time until the message is read
//	L2  the same during a catch-up, offset commits, snapshots, segment rolls or indexing
//	C2  the same with many consumers, each of which reads everything
//	R1  startup: on an empty directory, and after kill -9
//	N1  idle connections
//	T1  a cluster of three with three replicas
//	Q1  such a cluster with default settings, under a light load and idle
//	S1  memory at a steady rate
//	I1  idle partitions and waiting consumers
//	P4  a cluster of three whose members are several milliseconds apart
//	G1  consumer groups that commit, and whose members all join at once
//	X1  back-to-back transactions on a cluster of three
//	K1  real clients, which use more CPU than the broker
package main
