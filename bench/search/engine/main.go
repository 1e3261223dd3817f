// Command engine indexes and searches with Chronik's index alone, without log, network and HTTP. bench/search runs it beside
// bench/search/tantivy, which takes the same arguments and files and gives the same answers:
//
//	engine index KIND FILE DIR EVERY    indexes FILE, with a batch of EVERY documents; KIND is packages, json or lines
//	engine search DIR QUERIES TIMES     searches that index of packages, for each line of QUERIES, up to TIMES times
//
// A line of FILE is a time in ms since 1970, a key and a value, with tabs between them. What was measured comes as a JSON
// object a line.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"
)

func main() {
	debug.SetGCPercent(400) // as the broker does
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "engine:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 5 && args[0] == "index":
		every, err := strconv.Atoi(args[4])
		if err != nil || every < 1 {
			return fmt.Errorf("%q is no number of documents", args[4])
		}
		return build(args[1], args[2], args[3], every)
	case len(args) == 4 && args[0] == "search":
		times, err := strconv.Atoi(args[3])
		if err != nil || times < 1 {
			return fmt.Errorf("%q is no number of searches", args[3])
		}
		return search(args[1], args[2], times)
	}
	return fmt.Errorf("usage: engine index KIND FILE DIR EVERY, or engine search DIR QUERIES TIMES")
}

func print(v any) error { return json.NewEncoder(os.Stdout).Encode(v) }

// cpuTime returns the CPU time of the process.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// memory is a line of /proc/self/status, in MiB.
func memory(name string) float64 {
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == name+":" {
			kib, _ := strconv.ParseFloat(fields[1], 64)
			return kib / 1024
		}
	}
	return 0
}
