// The Redpanda module of Testcontainers starts the image; a record with an Avro schema is produced and consumed.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/hamba/avro/v2"
	"github.com/testcontainers/testcontainers-go/modules/redpanda"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const schema = `{"type": "record", "name": "Greeting", "fields": [{"name": "text", "type": "string"}]}`

type greeting struct {
	Text string `avro:"text"`
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	container := must(redpanda.Run(ctx, "walrus-redpanda:latest"))
	defer container.Terminate(ctx)
	registry := must(sr.NewClient(sr.URLs(must(container.SchemaRegistryAddress(ctx)))))
	client := must(kgo.NewClient(
		kgo.SeedBrokers(must(container.KafkaSeedBroker(ctx))),
		kgo.AllowAutoTopicCreation(),
		kgo.ConsumerGroup("readers"),
		kgo.ConsumeTopics("greetings"),
	))
	defer client.Close()
	write(ctx, client, registry)
	read(ctx, client, registry)
}

func write(ctx context.Context, client *kgo.Client, registry *sr.Client) {
	registered := must(registry.CreateSchema(ctx, "greetings-value", sr.Schema{Schema: schema}))
	header := must(new(sr.ConfluentHeader).AppendEncode(nil, registered.ID, nil))
	body := must(avro.Marshal(avro.MustParse(schema), greeting{Text: "hello"}))
	must(client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: append(header, body...)}).First())
}

func read(ctx context.Context, client *kgo.Client, registry *sr.Client) {
	fetches := client.PollFetches(ctx)
	for _, record := range must(fetches.Records(), fetches.Err()) {
		id, body, err := new(sr.ConfluentHeader).DecodeID(record.Value)
		writers := must(registry.SchemaByID(ctx, must(id, err)))
		var decoded greeting
		err = avro.Unmarshal(avro.MustParse(writers.Schema), body, &decoded)
		fmt.Printf("consumed %s\n", must(decoded.Text, err))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}
