// Consumes with franz-go's share consumer, as ShareWorker.java does: BROKER TOPIC GROUP COUNT.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	left, err := strconv.Atoi(os.Args[4])
	check(err)
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]),
		kgo.ConsumeTopics(os.Args[2]),
		kgo.ShareGroup(os.Args[3]),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { check(results.Error()) }),
	)
	check(err)
	defer client.Close()
	ctx := context.Background()
	for left > 0 {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			value, status := string(record.Value), kgo.AckAccept
			switch {
			case value == "retry" && record.DeliveryCount() == 1:
				record.Ack(kgo.AckRelease)
				continue
			case value == "slow":
				record.Ack(kgo.AckRenew)
				check(client.FlushAcks(ctx))
			case value == "bad":
				status = kgo.AckReject
			}
			record.Ack(status)
			fmt.Println(value, record.DeliveryCount())
			left--
		}
		check(client.FlushAcks(ctx))
	}
}
