// franz-go.
package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"walrus.tests/interop/secured/cases"
)

var log cases.Log

func attempt(ctx context.Context, one *cases.Case) (err error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(one.Bootstrap), kgo.ConsumeTopics(one.Topic), kgo.ConsumerGroup(one.Group),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.WithLogger(kgo.BasicLogger(&log, kgo.LogLevelWarn, nil)),
	}
	config, err := one.TLS()
	if err != nil {
		return err
	}
	if config != nil {
		options = append(options, kgo.DialTLSConfig(config))
	}
	login := scram.Auth{User: one.User, Pass: one.Password}
	switch one.Mechanism {
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(login.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(login.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: one.Token}.AsMechanism()))
	case "PLAIN":
		options = append(options,
			kgo.SASL(plain.Auth{User: one.User, Pass: one.Password}.AsMechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			go client.Close() // It waits until it has told the group.
		} else {
			client.Close()
		}
	}()
	// What is written waits for as long as it may; this says at once why it would.
	if err := client.Ping(ctx); err != nil {
		return err
	}
	write := func(ctx context.Context) error {
		record := &kgo.Record{Topic: one.Topic, Value: []byte(one.Value)}
		return client.ProduceSync(ctx, record).FirstErr()
	}
	if err := write(ctx); err != nil {
		return err
	}
	for found := false; !found; {
		got := client.PollFetches(ctx)
		if err := got.Err(); err != nil {
			return err
		}
		got.EachRecord(func(record *kgo.Record) {
			found = found || string(record.Value) == one.Value
		})
	}
	return one.Stay(write)
}

func main() { cases.Run(&log, attempt) }
