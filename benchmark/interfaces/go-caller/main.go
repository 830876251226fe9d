// Go-caller does with the Go module what caller-process.ts does in Node. It reads a round from each line
// of its input, checks every reply, and prints the result. workload.ts describes the calls.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"metad"
)

const (
	placementsPerCell = 100
	pageItems         = 50
	stride            = 7919
)

type round struct {
	NatsURL, Operation             string
	Placements, First, Callers, Ms int64
}

type placement struct {
	Tenant string `json:"tenant"`
	Cell   string `json:"cell"`
	Size   int    `json:"size"`
}

type cluster struct {
	client     *metad.Client
	placements int64
	next       atomic.Int64
}

var operations = map[string]func(*cluster, context.Context){
	"lookup":      (*cluster).lookup,
	"list":        (*cluster).list,
	"write":       (*cluster).write,
	"transaction": (*cluster).transaction,
}

func main() {
	clusters := map[string]*cluster{}
	for input := json.NewDecoder(os.Stdin); ; {
		var r round
		err := input.Decode(&r)
		if err == io.EOF {
			return
		}
		check(err)
		if clusters[r.NatsURL] == nil {
			clusters[r.NatsURL] = connect(r)
		}
		clusters[r.NatsURL].run(r)
	}
}

func connect(r round) *cluster {
	conn, err := nats.Connect(r.NatsURL, metad.ConnectOptions())
	check(err)
	client, err := metad.New(conn, "prod")
	check(err)
	return &cluster{client: client, placements: r.Placements}
}

func (c *cluster) run(r round) {
	c.next.Store(r.First)
	var calls atomic.Int64
	var callers sync.WaitGroup
	call, startedAt := operations[r.Operation], time.Now()
	for i := int64(0); i < r.Callers; i++ {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for time.Since(startedAt).Milliseconds() < r.Ms {
				call(c, context.Background())
				calls.Add(1)
			}
		}()
	}
	callers.Wait()
	ms := time.Since(startedAt).Seconds() * 1000
	fmt.Printf(`{"calls":%d,"ms":%f,"next":%d}`+"\n", calls.Load(), ms, c.next.Load())
}

func (c *cluster) take() int64 { return c.next.Add(1) - 1 }

func (c *cluster) tenantOf(call int64) string {
	return "tenant-" + strconv.FormatInt(call*stride%c.placements, 10)
}

func (c *cluster) cellOf(call, distance int64) string {
	return "cell-" + strconv.FormatInt((call*stride+distance)%(c.placements/placementsPerCell), 10)
}

func (c *cluster) nextMove() metad.Fields {
	call := c.take()
	return metad.Fields{"tenant": c.tenantOf(call), "to": c.cellOf(call, call/c.placements+1)}
}

func (c *cluster) lookup(ctx context.Context) {
	tenant := c.tenantOf(c.take())
	record, err := metad.Lookup[placement](ctx, c.client, "placement", metad.Fields{"tenant": tenant})
	check(err)
	if record.Data.Tenant != tenant {
		log.Fatalf("the lookup of %s has returned %+v", tenant, record)
	}
}

func (c *cluster) list(ctx context.Context) {
	cell := c.cellOf(c.take(), 0)
	records, err := metad.List[placement](ctx, c.client, "placements", metad.Fields{"cell": cell}, metad.Limit(pageItems))
	check(err)
	isRight := len(records) == pageItems
	for _, record := range records {
		isRight = isRight && record.Data.Cell == cell
	}
	if !isRight {
		log.Fatalf("the list of %s has returned %+v", cell, records)
	}
}

func (c *cluster) write(ctx context.Context) {
	checkApplied(c.client.Command(ctx, "MoveTenant", c.nextMove()))
}

func (c *cluster) transaction(ctx context.Context) {
	steps := []metad.Fields{
		{"command": "MoveTenant", "data": c.nextMove()},
		{"command": "MoveTenant", "data": c.nextMove()},
	}
	checkApplied(c.client.Command(ctx, "Transaction", metad.Fields{"commands": steps}))
}

func checkApplied(result metad.Result, err error) {
	check(err)
	if result.Outcome != "applied" && result.Outcome != "duplicate" {
		log.Fatalf("a move has returned %+v", result)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
