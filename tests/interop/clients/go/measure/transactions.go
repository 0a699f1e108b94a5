package main

import (
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Each producer writes one record to each of its partitions and commits, again and again.
func transactions() report {
	var producers []*kgo.Client
	for number := range *clients {
		producer := connect(
			kgo.TransactionalID(fmt.Sprint(*topic, "-", number)),
			// With its defaults, the client's pauses after a retriable error would be measured.
			kgo.MetadataMinAge(10*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
			kgo.RequestRetries(10_000),
			kgo.ConcurrentTransactionsBackoff(2*time.Millisecond),
		)
		_, _, err := producer.ProducerID(ctx)
		check(err)
		producers = append(producers, producer)
	}
	var commits, whole latencies
	var running sync.WaitGroup
	from := time.Now().Add(*warmup)
	until := from.Add(*measured)
	for number, producer := range producers {
		running.Go(func() {
			for began := time.Now(); began.Before(until); began = time.Now() {
				check(producer.BeginTransaction())
				records := make([]*kgo.Record, *each)
				for at := range records {
					partition := int32((number + at) % *partitions)
					records[at] = &kgo.Record{Topic: *topic, Partition: partition, Value: make([]byte, *valueBytes)}
				}
				check(producer.ProduceSync(ctx, records...).FirstErr())
				written := time.Now()
				check(producer.EndTransaction(ctx, kgo.TryCommit))
				if now := time.Now(); now.After(from) && now.Before(until) {
					commits.add(now.Sub(written))
					whole.add(now.Sub(began))
				}
			}
		})
	}
	running.Wait()
	perSecond := float64(commits.count()) / measured.Seconds()
	return report{"commits_per_s": perSecond, "latency": commits.take(), "whole": whole.take()}
}
