// Go-cache-load loads all placements with the Go module, as cache-load-process.ts does with the Node
// client. The arguments are the broker's URL and the namespace. The program connects, prints a line,
// loads when it reads a line, and prints the measurements as JSON.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"metad"
)

type placement struct {
	TenantID string `json:"tenantId"`
	Cell     string `json:"cell"`
	State    string `json:"state"`
	Epoch    int    `json:"epoch"`
}

func main() {
	conn, err := nats.Connect(os.Args[1], metad.ConnectOptions())
	check(err)
	client, err := metad.New(conn, os.Args[2])
	check(err)
	fmt.Println(`"connected"`)
	input := bufio.NewScanner(os.Stdin)
	if !input.Scan() {
		return
	}

	startedAt, cpuBefore := time.Now(), cpuMs()
	cache, err := metad.NewCache(client, "placement", metad.CacheConfig[placement]{})
	check(err)
	go cache.Run(context.Background())
	check(cache.Ready(context.Background()))
	ms := time.Since(startedAt).Seconds() * 1000
	fmt.Printf(`{"ms":%f,"cpuMs":%f,"sizes":[%d]}`+"\n", ms, cpuMs()-cpuBefore, cache.Status().Records)
	input.Scan() // The benchmark ends this process.
}

func cpuMs() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e6
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
