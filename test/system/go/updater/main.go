// Updater changes records through types that lack most of their fields. Its argument is the broker's URL.
package main

import (
	"context"
	"log"
	"os"
	"sync"

	"github.com/nats-io/nats.go"
	"metad"
)

type account struct {
	Active   bool   `json:"active,omitempty"`
	Logins   int    `json:"logins"`
	Note     string `json:"note,omitempty"`
	Password string `json:"password"`
	Limits   struct {
		CPU int `json:"cpu"`
	} `json:"limits"`
}

type labelled struct {
	Labels   map[string]string `json:"labels"`
	Metadata map[string]string `json:"metadata"`
}

func main() {
	conn, err := nats.Connect(os.Args[1], metad.ConnectOptions())
	check(err)
	client, err := metad.New(conn, "prod")
	check(err)
	defer client.Close()

	var writers sync.WaitGroup
	for i := 0; i < 5; i++ {
		writers.Add(1)
		go func() {
			defer writers.Done()
			_, err := metad.Update(context.Background(), client, "account", metad.Fields{"name": "ann"}, func(a *account) error {
				a.Active, a.Logins, a.Note, a.Limits.CPU = false, a.Logins+1, "", 8
				return nil
			}, metad.Actor("updater"), metad.Reason("a test"))
			check(err)
		}()
	}
	writers.Wait()

	for kind, key := range map[string]metad.Fields{
		"tenant":   {"tenantId": "acme"},
		"resource": {"tenantId": "acme", "resourceId": "db"},
		"instance": {"service": "api", "instanceId": "a"},
	} {
		_, err := metad.Update(context.Background(), client, kind, key, func(record *labelled) error {
			delete(record.Labels, "old")
			delete(record.Metadata, "old")
			return nil
		})
		check(err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
