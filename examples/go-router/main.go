// Go-router is an HTTP service that finds the node of a tenant's resource, and moves resources.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	url := flag.String("nats", nats.DefaultURL, "URL of the broker")
	prefix := flag.String("prefix", "metad.v1", "subject prefix of the cluster")
	namespace := flag.String("namespace", "prod", "namespace of the resources")
	selector := flag.String("selector", "", "label selector of the resources to cache (default all)")
	address := flag.String("listen", "127.0.0.1:8090", "HTTP address")
	timeout := flag.Duration("timeout", 10*time.Second, "time limit of a request, with its retries")
	maxStale := flag.Duration("max-stale", 0, "bound on the staleness of the cache, at least 100ms (default none)")
	flag.Parse()
	if *maxStale != 0 && *maxStale < 100*time.Millisecond {
		log.Fatal("-max-stale must be at least 100ms")
	}

	client, err := Connect(*url, *prefix, *namespace)
	if err != nil {
		log.Fatal(err)
	}
	rt := &router{client: client, timeout: *timeout, cache: Cache{MaxStale: *maxStale}}
	go func() { log.Fatal(client.Watch(context.Background(), *selector, &rt.cache)) }()

	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	log.Printf("listening on http://%s", listener.Addr())
	log.Fatal(http.Serve(listener, rt))
}

type router struct {
	client  *Client
	cache   Cache
	timeout time.Duration
}

// route answers from the cache if it can, and asks metad otherwise.
func (rt *router) route(ctx context.Context, tenant, resource string) (Fields, error) {
	if node, ok := rt.cache.Get(tenant, resource); ok {
		return Fields{"node": node, "source": "cache"}, nil
	}
	found, err := rt.client.Lookup(ctx, tenant, resource)
	return Fields{"node": found.Data.Node, "source": "lookup"}, err
}

// move assigns a resource to a node. Unless from is empty, the resource must be on that node now.
func (rt *router) move(ctx context.Context, tenant, resource, from, to string) (Result, error) {
	var expect Fields
	if from != "" {
		expect = Fields{"node": from}
	}
	data := Fields{"tenantId": tenant, "resourceId": resource, "node": to}
	return rt.client.Command(ctx, "AssignResource", data, expect)
}

func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), rt.timeout)
	defer cancel()
	tenant, resource, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")

	var body any
	var err error
	switch r.Method {
	case http.MethodGet:
		body, err = rt.route(ctx, tenant, resource)
	case http.MethodPut:
		body, err = rt.move(ctx, tenant, resource, r.FormValue("from"), r.FormValue("to"))
	default:
		w.Header().Set("Allow", "GET, PUT")
		http.Error(w, "the method must be GET or PUT", http.StatusMethodNotAllowed)
		return
	}

	var reply *Error
	switch {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(body)
	case errors.Is(err, ErrOutcomeUnknown):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case errors.As(err, &reply):
		http.Error(w, err.Error(), reply.Status)
	default:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
