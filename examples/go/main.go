// Creates a topic, writes three records and reads them with a consumer group.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	address := "127.0.0.1:9091"
	if len(os.Args) > 1 {
		address = os.Args[1]
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := run(ctx, address, fmt.Sprintf("letters-%d", time.Now().UnixMilli())); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, address, topic string) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(address),
		kgo.ConsumerGroup("readers-of-"+topic),
		kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	)
	if err != nil {
		return err
	}
	defer client.Close()

	// Three partitions, with the cluster's default number of replicas.
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, -1, nil, topic); err != nil {
		return err
	}

	// The producer is idempotent and waits for all in-sync replicas: both are defaults.
	cities := []string{"Tromsø", "Bodø", "Narvik"}
	for _, city := range cities {
		letter := &kgo.Record{Topic: topic, Key: []byte(city), Value: []byte("a letter from " + city)}
		if err := client.ProduceSync(ctx, letter).FirstErr(); err != nil {
			return err
		}
		fmt.Printf("stored %s in partition %d at offset %d\n", letter.Value, letter.Partition, letter.Offset)
	}

	for left := len(cities); left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(record *kgo.Record) {
			fmt.Printf("read %s from partition %d\n", record.Value, record.Partition)
			left--
		})
	}
	return client.CommitUncommittedOffsets(ctx)
}
