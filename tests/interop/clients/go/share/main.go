// A member of the share group "go". It does with each record of the topic "go" what its value says,
// and prints the deliveries. Argument: bootstrap.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics("go"), kgo.ShareGroup("go"),
		kgo.ShareMaxRecords(2), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { must(results.Error()) }))
	must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	verdicts := map[string]kgo.AckStatus{"ACCEPT": kgo.AckAccept, "RELEASE": kgo.AckRelease, "REJECT": kgo.AckReject}
	for seen := 0; seen < 7; {
		fetches := client.PollFetches(ctx)
		must(fetches.Err())
		for _, record := range fetches.Records() {
			fmt.Println("go", string(record.Value), record.DeliveryCount())
			for _, verdict := range []kgo.AckStatus{kgo.AckRenew, verdicts[string(record.Value)]} {
				record.Ack(verdict)
				must(client.FlushAcks(ctx))
			}
			seen++
		}
	}
}
