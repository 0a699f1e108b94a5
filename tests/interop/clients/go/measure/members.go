package main

import (
	"context"
	"log"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Members that are restarted, one after the other.
const restarts = 10

type member struct {
	client *kgo.Client
	owned  atomic.Int64
}

// All members join at once. Then some restart, each when the group is stable again. The group is
// stable when every member has its equal share of the partitions.
func members() report {
	var delays, produced latencies
	group := make([]*member, *clients)
	began := time.Now()
	for at := range group {
		group[at] = join(&delays)
	}
	waitUntilStable(group)
	joined := time.Since(began)

	go steady(&produced, *topic, *partitions, 200)
	// Members begin to fetch some seconds after they have their partitions.
	for delays.count() < *partitions*2 {
		time.Sleep(*warmup)
	}
	delays.take()
	began = time.Now()
	for at := range min(restarts, len(group)) {
		group[at].client.Close()
		group[at] = join(&delays)
		waitUntilStable(group)
	}
	restart := time.Since(began) / restarts
	time.Sleep(time.Second)
	return report{"stable_s": joined.Seconds(), "restart_s": restart.Seconds(), "latency": delays.take()}
}

func join(delays *latencies) *member {
	one := &member{}
	count := func(sign int64) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
			one.owned.Add(sign * int64(len(changed[*topic])))
		}
	}
	settings := []kgo.Opt{
		kgo.ConsumeTopics(*topic), kgo.ConsumerGroup(*topic),
		kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsLost(count(-1)),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, changed map[string][]int32) {
			if len(changed) > 0 {
				// A failed commit repeats records, which then count as late.
				_ = client.CommitUncommittedOffsets(ctx)
			}
			count(-1)(ctx, client, changed)
		}),
	}
	if *protocol == "consumer" {
		settings = append(settings, kgo.ServerSideBalancer())
	}
	one.client = connect(settings...)
	go func() {
		for fetches := one.client.PollFetches(ctx); !fetches.IsClientClosed(); fetches = one.client.PollFetches(ctx) {
			fetches.EachRecord(func(record *kgo.Record) { delays.add(time.Since(record.Timestamp)) })
		}
	}()
	return one
}

func waitUntilStable(group []*member) {
	share := int64(*partitions / len(group))
	for began := time.Now(); time.Since(began) < 5*time.Minute; time.Sleep(10 * time.Millisecond) {
		isStable := true
		for _, one := range group {
			isStable = isStable && one.owned.Load() == share
		}
		if isStable {
			return
		}
	}
	log.Fatal("the group is not stable after five minutes")
}
