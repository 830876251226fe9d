// Lister prints the results of several lists of tenants. Its argument is the broker's URL.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	"github.com/nats-io/nats.go"
	"metad"
)

type tenant struct {
	Cell string `json:"cell"`
}

func main() {
	conn, err := nats.Connect(os.Args[1], metad.ConnectOptions())
	check(err)
	client, err := metad.New(conn, "prod")
	check(err)
	defer client.Close()

	list := func(filter metad.Fields, options ...metad.ListOption) any {
		records, err := metad.List[tenant](context.Background(), client, "tenants", filter, options...)
		if err != nil {
			return err.Error()
		}
		pairs := []string{}
		for _, record := range records {
			pairs = append(pairs, record.ID+"="+record.Data.Cell)
		}
		return pairs
	}
	check(json.NewEncoder(os.Stdout).Encode(metad.Fields{
		"all":      list(nil),
		"filtered": list(metad.Fields{"cell": "eu"}),
		"limited":  list(metad.Fields{"cell": "eu"}, metad.Limit(1001)),
		"empty":    list(metad.Fields{"cell": "nowhere"}),
		"misspelt": list(metad.Fields{"cel": "eu"}),
	}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
