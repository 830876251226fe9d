// Declared sends declared commands and prints what a cache receives. Its argument is the broker's URL.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"

	"github.com/nats-io/nats.go"
	"metad"
)

type placement struct {
	Cell    string `json:"cell"`
	MovedAt string `json:"movedAt,omitempty"`
	Note    string `json:"note,omitempty"`
}

func main() {
	ctx := context.Background()
	conn, err := nats.Connect(os.Args[1], metad.ConnectOptions())
	check(err)
	client, err := metad.New(conn, "prod")
	check(err)
	defer client.Close()

	origins := make(chan metad.Origin, 16)
	cache, err := metad.NewCache(client, "placement", metad.CacheConfig[placement]{
		OnChangeWithOrigin: func(_ metad.Change[placement], origin metad.Origin) error {
			origins <- origin
			return nil
		},
	})
	check(err)
	go cache.Run(ctx)
	check(cache.WaitForOnChange(ctx))

	var results []any
	report := func(result metad.Result, err error) {
		var rejection *metad.Error
		if errors.As(err, &rejection) {
			results = append(results, rejection.Rule())
			return
		}
		if errors.Is(err, metad.ErrInvalidArgument) {
			results = append(results, err.Error())
			return
		}
		check(err)
		results = append(results, result)
	}
	move := func(to string) metad.Fields { return metad.Fields{"tenant": "acme", "to": to} }
	step := func(to string) metad.Fields { return metad.Fields{"command": "MoveTenant", "data": move(to)} }
	update := func(change func(*placement)) (metad.Result, error) {
		return metad.Update(ctx, client, "placement", metad.Fields{"tenant": "acme"}, func(p *placement) error {
			change(p)
			return nil
		})
	}

	id := metad.CommandID(metad.NewCommandID())
	for i := 0; i < 2; i++ {
		report(client.Command(ctx, "MoveTenant", move("eu-2"), id, metad.CorrelationID("c1"), metad.CausationID("c2")))
	}
	report(client.Command(ctx, "MoveTenant", move("eu-2")))
	report(client.Command(ctx, "Batch", metad.Fields{"commands": []any{step("eu-3"), step("eu-4")}}))
	report(update(func(p *placement) { p.Cell = "eu-5" }))
	report(update(func(p *placement) { p.Note = "large" }))
	report(update(func(p *placement) { p.Note, p.MovedAt = "", "" }))
	report(client.Command(ctx, "PutPlacement", metad.Fields{"tenant": "acme", "cell": "eu-4"}))
	report(update(func(p *placement) { p.Note = "" }))

	received := make([]metad.Origin, 6)
	for i := range received {
		received[i] = <-origins
	}
	check(json.NewEncoder(os.Stdout).Encode(metad.Fields{"results": results, "origins": received}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
