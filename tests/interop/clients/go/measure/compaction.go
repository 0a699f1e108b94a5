package main

import (
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Fills partition 0 of the topic, makes it a compacted one, and waits until it has shrunk to the
// newest values. A producer writes 1,000 records a second to the topic `quiet` meanwhile.
func compaction() report {
	client := connect(kgo.MaxBufferedRecords(100_000), kgo.ProducerLinger(5*time.Millisecond))
	admin := kadm.NewClient(client)
	value := make([]byte, *valueBytes)
	for number := range *keys * *versions {
		record := &kgo.Record{Topic: *topic, Key: fmt.Appendf(nil, "%09d", number%*keys), Value: value}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) { check(err) })
	}
	check(client.Flush(ctx))
	// The next record seals the last segment.
	set(admin, "segment.ms", "1000")
	time.Sleep(2 * time.Second)
	check(client.ProduceSync(ctx, &kgo.Record{Topic: *topic, Key: []byte("last"), Value: value}).FirstErr())
	set(admin, "segment.ms", "86400000")

	var produced latencies
	go steady(&produced, "quiet", 1, 1000)
	time.Sleep(*warmup)
	produced.take()
	time.Sleep(5 * time.Second)
	quiet, before := produced.take(), size(admin)

	began := time.Now()
	set(admin, "cleanup.policy", "compact")
	for goal := before / int64(*versions) * 11 / 10; size(admin) > goal; time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > *measured {
			log.Fatalf("after %v the partition has %d of %d bytes", *measured, size(admin), before)
		}
	}
	seconds, during := time.Since(began).Seconds(), produced.take()
	return report{
		"bytes": before, "seconds": seconds, "mb_per_s": float64(before) / 1e6 / seconds,
		"quiet": quiet, "latency": during,
		"p99_times_quiet": float64(during["p99_us"].(int64)) / float64(quiet["p99_us"].(int64)),
	}
}

func set(admin *kadm.Client, name, value string) {
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, *topic)
	check(err)
	check(altered[0].Err)
}

// The bytes of the partition on the node that has most.
func size(admin *kadm.Client) (most int64) {
	nodes, err := admin.DescribeAllLogDirs(ctx, kadm.TopicsSet{*topic: {0: {}}})
	check(err)
	for _, folders := range nodes {
		most = max(most, folders.Size())
	}
	return most
}

// Writes records at a fixed rate for ever. Each has the time at which it was due as its timestamp.
func steady(took *latencies, topic string, partitions, perSecond int) {
	client, began := connect(), time.Now()
	for number := 0; ; number++ {
		due := began.Add(time.Duration(number) * time.Second / time.Duration(perSecond))
		time.Sleep(time.Until(due))
		record := &kgo.Record{Topic: topic, Partition: int32(number % partitions), Timestamp: due, Value: []byte("v")}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) {
			check(err)
			took.add(time.Since(due))
		})
	}
}
