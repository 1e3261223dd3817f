// Command measure is package rolling for scripts. It runs a command that restarts nodes, with the number of the round in $ROUND, prints what the
// producer has noticed, and exits with 1 if that misses the bar.
//
//	measure -brokers 127.0.0.1:19092,127.0.0.1:29092 -rounds 5 COMMAND…
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/integration/rolling"
)

func main() {
	brokers := flag.String("brokers", "", "Kafka addresses, with commas between them")
	rounds := flag.Int("rounds", 1, "how often the command runs")
	flag.Parse()
	log.SetFlags(0)
	if *brokers == "" || flag.NArg() == 0 {
		log.Fatal("usage: measure -brokers HOST:PORT,… [-rounds N] COMMAND…")
	}
	result, err := rolling.Measure(context.Background(), strings.Split(*brokers, ","), *rounds, func(round int) error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, flag.Arg(0), flag.Args()[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), fmt.Sprint("ROUND=", round)), os.Stdout, os.Stderr
		return cmd.Run()
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result)
	if err := result.Check(); err != nil {
		log.Fatal(err)
	}
}
