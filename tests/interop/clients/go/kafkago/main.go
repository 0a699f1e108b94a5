// kafka-go reads a partition; ../../python/rolls.py lists its arguments and its output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	kafka "github.com/segmentio/kafka-go"
)

func main() {
	bootstrap, topic := os.Args[1], os.Args[2]
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{bootstrap},
		Topic:   topic,
		MaxWait: time.Second,
	})
	reading, leave := context.WithCancel(context.Background())
	go func() {
		orders := bufio.NewScanner(os.Stdin)
		for orders.Scan() && orders.Text() != "leave" {
		}
		leave()
	}()
	for reading.Err() == nil {
		record, err := reader.ReadMessage(reading)
		if err == nil {
			fmt.Println("got", record.Partition, record.Offset)
		} else if reading.Err() == nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
	fmt.Println("left")
}
