// The Kafka module of Testcontainers starts the image; a record is produced and consumed.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := example(ctx); err != nil {
		log.Fatal(err)
	}
}

func example(ctx context.Context) error {
	container, err := kafka.Run(ctx, "walrus-kafka:8.0.0", kafka.WithClusterID("test-cluster"))
	if err != nil {
		return err
	}
	defer container.Terminate(ctx)
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	return roundTrip(ctx, brokers)
}

func roundTrip(ctx context.Context, brokers []string) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.AllowAutoTopicCreation(),
		kgo.ConsumerGroup("readers"),
		kgo.ConsumeTopics("greetings"),
	)
	if err != nil {
		return err
	}
	defer client.Close()
	record := &kgo.Record{Topic: "greetings", Value: []byte("hello")}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	fetches := client.PollFetches(ctx)
	for _, fetched := range fetches.Records() {
		fmt.Printf("consumed %s\n", fetched.Value)
	}
	return fetches.Err()
}
