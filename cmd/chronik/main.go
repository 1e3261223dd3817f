// Some CAs have negative serial numbers, which RFC 5280 asks to tolerate.
//go:debug x509negativeserial=1

// Command chronik is the broker and its CLI. `chronik serve` runs a node; the other commands talk to a cluster over its
// Kafka and HTTP ports, or read a node's files.
//
// Results go to stdout, everything else to stderr. The exit code is 0 for success, 1 for a failure, and 2 for a wrong
// command line.
package main

import (
	"os"
	"runtime/debug"
	"strings"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli"
)

// version is set by the build (-ldflags "-X main.version=…"), or else by `go install …@version`.
var version = "dev"

func main() {
	if built, ok := debug.ReadBuildInfo(); ok && version == "dev" && strings.HasPrefix(built.Main.Version, "v") {
		version = built.Main.Version
	}
	trustBundledCAs()
	os.Exit(cli.Main(version))
}
