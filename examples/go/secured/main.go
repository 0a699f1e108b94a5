// Writes a record to a topic and reads it back, with TLS and as a user.
//
// Arguments: HOST:PORT TOPIC USER PASSWORD_FILE CA_FILE
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: secured HOST:PORT TOPIC USER PASSWORD_FILE CA_FILE")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := run(ctx, os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, address, topic, user, passwordFile, caFile string) error {
	password, err := os.ReadFile(passwordFile)
	if err != nil {
		return err
	}
	firstLine, _, _ := strings.Cut(string(password), "\n")
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	trusted := x509.NewCertPool()
	if !trusted.AppendCertsFromPEM(ca) {
		return fmt.Errorf("%s has no certificate", caFile)
	}

	client, err := kgo.NewClient(
		kgo.SeedBrokers(address),
		kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}),
		kgo.SASL(scram.Auth{User: user, Pass: firstLine}.AsSha256Mechanism()),
		kgo.ConsumerGroup("readers"),
		kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	)
	if err != nil {
		return err
	}
	defer client.Close()

	text := fmt.Sprintf("hello from Go at %s", time.Now().Format(time.RFC3339Nano))
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(text)}).FirstErr(); err != nil {
		return err
	}
	for found := false; !found; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(record *kgo.Record) {
			found = found || string(record.Value) == text
		})
	}
	fmt.Println("wrote and read:", text)
	return client.CommitUncommittedOffsets(ctx)
}
