// sarama.
package main

import (
	"context"
	stdlog "log"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"

	"walrus.tests/interop/secured/cases"
)

var log cases.Log

// exchange is what sarama leaves to the application: one login by SCRAM.
type exchange struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (e *exchange) Begin(user, password, authorization string) error {
	client, err := e.hash.NewClient(user, password, authorization)
	if err == nil {
		e.ClientConversation = client.NewConversation()
	}
	return err
}

type token string

func (t token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// reader waits for one record, as a member of a group.
type reader struct {
	value string
	found context.CancelFunc
}

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r reader) ConsumeClaim(
	session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim,
) error {
	for {
		select {
		case record := <-claim.Messages():
			if record != nil && string(record.Value) == r.value {
				r.found()
				return nil
			}
		case <-session.Context().Done():
			return nil
		}
	}
}

func settings(one *cases.Case) (*sarama.Config, error) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Return.Errors = true
	config.Consumer.Group.Rebalance.Retry.Backoff = 100 * time.Millisecond
	encryption, err := one.TLS()
	config.Net.TLS.Enable, config.Net.TLS.Config = encryption != nil, encryption
	if one.Mechanism != "" {
		login := &config.Net.SASL
		login.Enable = true
		login.Mechanism = sarama.SASLMechanism(one.Mechanism)
		login.User, login.Password = one.User, one.Password
		login.TokenProvider = token(one.Token)
		hash := scram.SHA256
		if one.Mechanism == sarama.SASLTypeSCRAMSHA512 {
			hash = scram.SHA512
		}
		login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &exchange{hash: hash} }
	}
	return config, err
}

func read(ctx context.Context, client sarama.Client, one *cases.Case) error {
	group, err := sarama.NewConsumerGroupFromClient(one.Group, client)
	if err != nil {
		return err
	}
	defer group.Close()
	reading, found := context.WithCancel(ctx)
	defer found()
	failed := make(chan error, 1)
	go func() {
		for err := range group.Errors() {
			select {
			case failed <- err:
				found()
			default:
			}
		}
	}()
	for reading.Err() == nil {
		if err := group.Consume(reading, []string{one.Topic}, reader{one.Value, found}); err != nil {
			return err
		}
	}
	select {
	case err := <-failed:
		return err
	default:
		return ctx.Err()
	}
}

func attempt(ctx context.Context, one *cases.Case) error {
	config, err := settings(one)
	if err != nil {
		return err
	}
	client, err := sarama.NewClient([]string{one.Bootstrap}, config)
	if err != nil {
		return err
	}
	defer client.Close()
	producer, err := sarama.NewSyncProducerFromClient(client)
	if err != nil {
		return err
	}
	defer producer.Close()
	write := func(context.Context) error {
		_, _, err := producer.SendMessage(
			&sarama.ProducerMessage{Topic: one.Topic, Value: sarama.StringEncoder(one.Value)})
		return err
	}
	if err := write(ctx); err != nil {
		return err
	}
	if err := read(ctx, client, one); err != nil {
		return err
	}
	return one.Stay(write)
}

func main() {
	sarama.Logger = stdlog.New(&log, "", 0)
	cases.Run(&log, attempt)
}
