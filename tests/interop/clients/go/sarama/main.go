// sarama reads a partition; ../../python/rolls.py lists its arguments and its output.
package main

import (
	"bufio"
	"fmt"
	"os"

	"github.com/IBM/sarama"
)

func main() {
	bootstrap, topic := os.Args[1], os.Args[2]
	config := sarama.NewConfig()
	config.Consumer.Return.Errors = true
	consumer, err := sarama.NewConsumer([]string{bootstrap}, config)
	if err != nil {
		panic(err)
	}
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	if err != nil {
		panic(err)
	}
	leave := make(chan struct{})
	go func() {
		orders := bufio.NewScanner(os.Stdin)
		for orders.Scan() && orders.Text() != "leave" {
		}
		close(leave)
	}()
	for {
		select {
		case record := <-partition.Messages():
			fmt.Println("got", record.Partition, record.Offset)
		case err := <-partition.Errors():
			fmt.Fprintln(os.Stderr, err)
		case <-leave:
			_ = consumer.Close()
			fmt.Println("left")
			return
		}
	}
}
