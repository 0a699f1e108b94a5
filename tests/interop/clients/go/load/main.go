// The producer and the consumer of franz-go for playbooks.
// crates/soak/load/src/work/library.rs describes the lines that it reads and writes.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const (
	commitEvery = 500 * time.Millisecond
	settleMax   = 20 * time.Second
	// A tombstone has its value in this header.
	tombstoneHeader = "id"
)

func main() {
	if len(os.Args) < 4 {
		log.Fatal("usage: walrus-load-franz-go produce|consume TOPIC KEY=VALUE...")
	}
	properties := map[string]string{"isolation.level": "read_committed"}
	for _, word := range os.Args[3:] {
		key, value, _ := strings.Cut(word, "=")
		properties[key] = value
	}
	if os.Args[1] == "produce" {
		produce(os.Args[2], options(properties))
	} else {
		consume(os.Args[2], options(properties), properties["group.id"] != "")
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// options translates properties of the Java client.
func options(properties map[string]string) []kgo.Opt {
	all := []kgo.Opt{kgo.MetadataMinAge(250 * time.Millisecond)}
	for key, value := range properties {
		ms := func() time.Duration { return time.Duration(must(strconv.Atoi(value))) * time.Millisecond }
		switch key {
		case "bootstrap.servers":
			all = append(all, kgo.SeedBrokers(strings.Split(value, ",")...))
		case "client.id":
			all = append(all, kgo.ClientID(value))
		case "client.rack":
			all = append(all, kgo.Rack(value))
		case "group.id":
			all = append(all, kgo.ConsumerGroup(value), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())
		case "heartbeat.interval.ms":
			all = append(all, kgo.HeartbeatInterval(ms()))
		case "isolation.level":
			if value == "read_committed" {
				all = append(all, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			}
		case "metadata.max.age.ms":
			all = append(all, kgo.MetadataMaxAge(ms()))
		case "sasl.username":
			login := plain.Auth{User: value, Pass: os.Getenv("WALRUS_LOAD_PASSWORD")}
			all = append(all, kgo.SASL(login.AsMechanism()))
		case "session.timeout.ms":
			all = append(all, kgo.SessionTimeout(ms()))
		default:
			log.Fatalf("%s is not translated for franz-go; remove it from client-config", key)
		}
	}
	return all
}

func produce(topic string, all []kgo.Opt) {
	client := must(kgo.NewClient(append(all, kgo.RecordPartitioner(kgo.ManualPartitioner()))...))
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		words := strings.Fields(lines.Text())
		partition, token, value := must(strconv.Atoi(words[0])), words[1], must(hex.DecodeString(words[4]))
		record := &kgo.Record{Topic: topic, Partition: int32(partition), Value: value}
		if words[2] != "-" {
			record.Key = []byte(words[2])
		}
		if words[3] == "tombstone" {
			record.Value, record.Headers = nil, []kgo.RecordHeader{{Key: tombstoneHeader, Value: value}}
		}
		client.Produce(context.Background(), record, func(done *kgo.Record, err error) {
			if err != nil {
				fmt.Println("failed", partition, token, strconv.Quote(err.Error()))
			} else {
				fmt.Println("acked", partition, token, done.Offset)
			}
		})
	}
	settling, cancel := context.WithTimeout(context.Background(), settleMax)
	defer cancel()
	if err := client.Flush(settling); err != nil {
		log.Print(err)
	}
}

func consume(topic string, all []kgo.Opt, isMember bool) {
	running, stop := context.WithCancel(context.Background())
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		stop()
	}()
	all = append(all, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(500*time.Millisecond))
	if isMember {
		all = append(all, membership(topic)...)
	}
	client := must(kgo.NewClient(all...))
	started, committed := map[int32]bool{}, time.Now()
	for running.Err() == nil {
		polling, cancel := context.WithTimeout(running, commitEvery)
		fetches := client.PollFetches(polling)
		cancel()
		fetches.EachError(func(_ string, partition int32, err error) {
			if partition >= 0 {
				log.Printf("partition %d: %v", partition, err)
			}
		})
		fetches.EachRecord(func(record *kgo.Record) {
			if !isMember && !started[record.Partition] {
				started[record.Partition] = true
				fmt.Println("starts", record.Partition, 0)
			}
			kind, value := "record", record.Value
			if value == nil && len(record.Headers) > 0 {
				kind, value = "tombstone", record.Headers[0].Value
			}
			fmt.Println(kind, record.Partition, record.Offset, record.Timestamp.UnixMilli(), hex.EncodeToString(value))
		})
		if isMember && time.Since(committed) >= commitEvery {
			commit(running, client, topic)
			committed = time.Now()
		}
		client.AllowRebalance()
	}
	client.Close()
}

// membership reports where a member starts and stops.
func membership(topic string) []kgo.Opt {
	type offsets = map[string]map[int32]kgo.Offset
	starts := func(_ context.Context, given offsets) (offsets, error) {
		for partition, offset := range given[topic] {
			fmt.Println("starts", partition, max(offset.EpochOffset().Offset, 0))
		}
		return given, nil
	}
	stops := func(_ context.Context, _ *kgo.Client, taken map[string][]int32) {
		for _, partition := range taken[topic] {
			fmt.Println("stops", partition)
		}
	}
	return []kgo.Opt{kgo.AdjustFetchOffsetsFn(starts), kgo.OnPartitionsRevoked(stops), kgo.OnPartitionsLost(stops)}
}

func commit(running context.Context, client *kgo.Client, topic string) {
	offsets := client.UncommittedOffsets()[topic]
	if err := client.CommitUncommittedOffsets(running); err != nil {
		log.Print(err)
		return
	}
	for partition, next := range offsets {
		fmt.Println("committed", partition, next.Offset)
	}
}
