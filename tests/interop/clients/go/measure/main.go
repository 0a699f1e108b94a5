// The load of `tests/bench/compare/run ecosystem`, with franz-go: it speaks KIP-890 and KIP-848, and a
// thousand of its clients fit into one process. It prints one JSON object.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	bootstrap  = flag.String("bootstrap", "127.0.0.1:9091", "brokers")
	topic      = flag.String("topic", "load", "the topic")
	partitions = flag.Int("partitions", 1, "partitions of the topic")
	each       = flag.Int("each", 1, "transactions: partitions of one transaction")
	clients    = flag.Int("clients", 1, "producers or members")
	keys       = flag.Int("keys", 1000, "compaction: different keys")
	versions   = flag.Int("versions", 2, "compaction: values of each key")
	valueBytes = flag.Int("value-bytes", 100, "size of a value")
	protocol   = flag.String("protocol", "classic", "members: classic or consumer")
	warmup     = flag.Duration("warmup", time.Second, "time before the measurement")
	measured   = flag.Duration("for", time.Second, "measured time; compaction: the limit")
	ctx        = context.Background()
)

type report = map[string]any

func main() {
	flag.Parse()
	lines := map[string]func() report{"transactions": transactions, "compaction": compaction, "members": members}
	line, known := lines[flag.Arg(0)]
	if !known {
		log.Fatal("the last argument is transactions, compaction or members")
	}
	check(json.NewEncoder(os.Stdout).Encode(line()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(*bootstrap, ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0),
	}, more...)...)
	check(err)
	return client
}

// latencies collects durations from several goroutines.
type latencies struct {
	sync.Mutex
	all []time.Duration
}

func (l *latencies) add(took time.Duration) {
	l.Lock()
	defer l.Unlock()
	l.all = append(l.all, took)
}

func (l *latencies) count() int {
	l.Lock()
	defer l.Unlock()
	return len(l.all)
}

// take returns the quantiles so far, and begins again.
func (l *latencies) take() report {
	l.Lock()
	defer l.Unlock()
	all := l.all
	l.all = nil
	if len(all) == 0 {
		log.Fatal("nothing was measured")
	}
	slices.Sort(all)
	at := func(percent int) int64 { return all[(len(all)-1)*percent/100].Microseconds() }
	return report{"count": len(all), "p50_us": at(50), "p99_us": at(99), "max_us": at(100)}
}
