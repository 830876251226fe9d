// Watches a bucket with the stock Go client, never watches afresh, and prints each entry.
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/nats-io/nats.go"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	js := must(must(nats.Connect(os.Args[1], nats.MaxReconnects(-1))).JetStream())
	for entry := range must(must(js.KeyValue(os.Args[2])).WatchAll()).Updates() {
		if entry != nil {
			fmt.Println(entry.Key(), entry.Revision())
		}
	}
}
