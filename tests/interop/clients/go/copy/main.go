// Copies a topic in transactions with franz-go, and aborts every third one.
// Arguments: bootstrap, from, to.
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ConsumeTopics(os.Args[2]),
		kgo.DefaultProduceTopic(os.Args[3]),
		kgo.ConsumerGroup(os.Args[3]),
		kgo.TransactionalID(os.Args[3]),
		kgo.SessionTimeout(6*time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(100*time.Millisecond),
	)
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	for round := 0; ; round++ {
		fetches := session.PollRecords(ctx, 20)
		if err := session.Begin(); err != nil {
			log.Fatal(err)
		}
		var copies []*kgo.Record
		fetches.EachRecord(func(record *kgo.Record) {
			copies = append(copies, kgo.SliceRecord(record.Value))
		})
		failed := session.ProduceSync(ctx, copies...).FirstErr()
		if _, err := session.End(ctx, kgo.TransactionEndTry(failed == nil && round%3 != 0)); err != nil {
			log.Fatal(err)
		}
	}
}
