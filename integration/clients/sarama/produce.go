// Command sarama produces with Sarama 1.45.0, the last release that leaves the largest timestamp of a batch unset.
//
//	sarama ADDRESS TOPIC CODEC FIRST-TIMESTAMP COUNT
//
// The records are a second apart, and go to partition 0 in batches of ten.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: sarama ADDRESS TOPIC CODEC FIRST-TIMESTAMP COUNT")
	}
	if err := produce(os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]); err != nil {
		log.Fatal(err)
	}
}

func produce(addr, topic, codec, firstText, countText string) error {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	config.Producer.Flush.Messages, config.Producer.Flush.MaxMessages, config.Producer.Flush.Frequency = 10, 10, 50*time.Millisecond
	config.Net.MaxOpenRequests = 1
	first, firstErr := strconv.ParseInt(firstText, 10, 64)
	count, countErr := strconv.ParseInt(countText, 10, 64)
	if err := errors.Join(firstErr, countErr, config.Producer.Compression.UnmarshalText([]byte(codec))); err != nil {
		return err
	}
	producer, err := sarama.NewSyncProducer([]string{addr}, config)
	if err != nil {
		return err
	}
	var messages []*sarama.ProducerMessage
	for i := range count {
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(fmt.Sprint(i)), Timestamp: time.UnixMilli(first + 1000*i)})
	}
	return errors.Join(producer.SendMessages(messages), producer.Close())
}
