// Command worker-go is an example of a queue's worker. Start any number of them: they share the jobs.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:9092"), kgo.ShareGroup("go-workers"), kgo.ConsumeTopics("go-jobs"),
		kgo.ShareMaxRecords(10), kgo.ShareMaxRecordsStrict(), // no more jobs than it can finish before their locks expire
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				log.Printf("some jobs may run again: %v", err)
			}
		}))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close() // it sends the last acknowledgments
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			log.Print(err)
		}
		for _, job := range fetches.Records() {
			switch err := resize(string(job.Value)); {
			case err == nil:
				job.Ack(kgo.AckAccept)
			case errors.Is(err, errNoImage):
				job.Ack(kgo.AckReject) // a retry cannot help
			default:
				job.Ack(kgo.AckRelease) // it is delivered again after the backoff
			}
		}
	}
}

var errNoImage = errors.New("the file is not an image")

// resize stands for your job, which must be safe to run twice.
func resize(file string) error {
	switch {
	case !strings.HasSuffix(file, ".png"):
		return errNoImage
	case file == "locked.png":
		return errors.New("the file is locked")
	}
	fmt.Println("resized", file)
	return nil
}
