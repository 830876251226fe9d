package metad_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/nats-io/nats.go"
	"metad"
)

// Tenant has the fields of the kind tenant that the examples use.
type Tenant struct {
	Cell string `json:"cell"`
}

var (
	ctx    = context.Background()
	client *metad.Client
)

func ExampleNew() {
	conn, err := metad.Connect(nats.DefaultURL, metad.ConnectOptions())
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	client, err = metad.New(conn, "prod")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}

// A user who may read only one kind also has an inbox prefix of its own.
func ExampleWatchKinds() {
	conn, err := metad.Connect(nats.DefaultURL, metad.ConnectOptions(),
		nats.UserCredentials("router.creds"), nats.CustomInboxPrefix("_INBOX.prod.router"))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	client, err = metad.New(conn, "prod", metad.WatchKinds())
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleLookup() {
	tenant, err := metad.Lookup[Tenant](ctx, client, "tenant", metad.Fields{"tenantId": "acme"})
	switch {
	case errors.Is(err, metad.ErrNotFound):
		fmt.Println("acme has not been placed")
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println("acme is in", tenant.Data.Cell)
	}
}

// The tenant keeps the fields that the type Tenant lacks.
func ExampleUpdate() {
	_, err := metad.Update(ctx, client, "tenant", metad.Fields{"tenantId": "acme"}, func(tenant *Tenant) error {
		tenant.Cell = "eu-2"
		return nil
	}, metad.Actor("mover"), metad.Reason("eu-1 is full"))
	if err != nil {
		log.Fatal(err)
	}
}

// The command moves a tenant only if the tenant is still in the cell eu-1.
func ExampleClient_Command() {
	data := metad.Fields{"tenantId": "acme", "cell": "eu-2"}
	result, err := client.Command(ctx, "PlaceTenant", data, metad.Expect(metad.Fields{"cell": "eu-1"}))
	switch {
	case errors.Is(err, metad.ErrOutcomeUnknown):
		fmt.Println("acme may have moved")
	case errors.Is(err, metad.ErrPreconditionFailed):
		fmt.Println("acme is no longer in eu-1")
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println("acme has moved, and has version", result.Version)
	}
}

// A program that keeps the id can repeat a command later, without the risk of running it twice.
func ExampleCommandID() {
	id := metad.CommandID(metad.NewCommandID())
	data := metad.Fields{"tenantId": "acme", "cell": "eu-2"}
	_, err := client.Command(ctx, "PlaceTenant", data, id)
	if errors.Is(err, metad.ErrOutcomeUnknown) {
		time.Sleep(5 * time.Second)
		_, err = client.Command(ctx, "PlaceTenant", data, id)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleCache() {
	cache, err := metad.NewCache(client, "tenant", metad.CacheConfig[Tenant]{
		Filter:   metad.Fields{"selector": "tier=gold"},
		MaxStale: 5 * time.Second,
		OnChange: func(change metad.Change[Tenant]) {
			if change.After == nil {
				fmt.Println(change.ID, "is gone")
			} else {
				fmt.Println(change.ID, "is in", change.After.Data.Cell)
			}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	go cache.Run(ctx)

	loading, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := cache.WaitForOnChange(loading); err != nil {
		log.Fatal(err)
	}
	tenants, err := cache.All()
	fmt.Println(len(tenants), err)
}

// Get fails with ErrNotLoaded until the cache has records. A cache with a file has them even if the
// cluster does not answer.
func ExampleCache_Get() {
	cache, err := metad.NewCache(client, "tenant", metad.CacheConfig[Tenant]{File: "tenants.cache"})
	if err != nil {
		log.Fatal(err)
	}
	go cache.Run(ctx)
	tenant, err := cache.Get("acme")
	switch {
	case errors.Is(err, metad.ErrNotFound):
		fmt.Println("there is no such tenant")
	case err != nil:
		fmt.Println("try again later:", err)
	default:
		fmt.Println("acme is in", tenant.Data.Cell)
	}
}
