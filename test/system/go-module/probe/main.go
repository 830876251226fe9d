// Probe runs caches of the kind placement, and shows them to a test over HTTP. The arguments are the
// namespaces. Each namespace has one cache with a file, and one with a bound on staleness.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"metad"
)

type data = map[string]any

// versioned is the part of a record that the tests compare.
type versioned struct {
	Version int64 `json:"version"`
	Data    data  `json:"data"`
}

// view is the result of reading all records of a cache.
type view struct {
	Records map[string]versioned `json:"records,omitempty"`
	Error   string               `json:"error,omitempty"`
	Live    bool                 `json:"live"`
}

var (
	url         = flag.String("nats", "", "URL of the broker")
	inboxPrefix = flag.String("inbox-prefix", "", "inbox prefix of a user with access to one kind")
	folder      = flag.String("folder", "", "folder of the caches' files")
	maxStale    = flag.Duration("max-stale", time.Second, "bound on staleness")
)

func main() {
	flag.Parse()
	natsOptions := []nats.Option{metad.ConnectOptions(), nats.RetryOnFailedConnect(true)}
	var options []metad.Option
	if *inboxPrefix != "" {
		natsOptions = append(natsOptions, nats.CustomInboxPrefix(*inboxPrefix))
		options = append(options, metad.WatchKinds())
	}
	conn, err := nats.Connect(*url, natsOptions...)
	check(err)
	for _, namespace := range flag.Args() {
		client, err := metad.New(conn, namespace, options...)
		check(err)
		serve(client, namespace)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	log.Printf("listening on http://%s", listener.Addr())
	log.Fatal(http.Serve(listener, nil))
}

func serve(client *metad.Client, namespace string) {
	// notified is built only from the calls of OnChange.
	var mu sync.Mutex
	notified := map[string]versioned{}
	onChange := func(change metad.Change[data]) {
		mu.Lock()
		defer mu.Unlock()
		if known, ok := notified[change.ID]; ok != (change.Before != nil) || ok && known.Version != change.Before.Version {
			log.Fatalf("the change of %s follows %+v, but the last call had %+v", change.ID, change.Before, known)
		}
		delete(notified, change.ID)
		if change.After != nil {
			notified[change.ID] = versioned{change.After.Version, change.After.Data}
		}
	}
	http.HandleFunc("/"+namespace+"/notified", func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		json.NewEncoder(w).Encode(view{Records: notified})
	})
	http.HandleFunc("/"+namespace+"/lookup", func(w http.ResponseWriter, r *http.Request) {
		found, err := metad.Lookup[data](r.Context(), client, r.FormValue("kind"), metad.Fields{"name": r.FormValue("name")})
		json.NewEncoder(w).Encode(viewOf([]metad.Record[data]{found}, err))
	})
	serveCache(client, namespace+"/plain", metad.CacheConfig[data]{File: filepath.Join(*folder, namespace), OnChange: onChange})
	serveCache(client, namespace+"/bounded", metad.CacheConfig[data]{MaxStale: *maxStale})
}

func serveCache(client *metad.Client, name string, config metad.CacheConfig[data]) {
	config.OnOpen = func(node, from string) { log.Printf("%s: watching on %s from %s", name, node, from) }
	config.OnError = func(err error) { log.Printf("%s: %v", name, err) }
	cache, err := metad.NewCache(client, "placement", config)
	check(err)
	go func() { log.Fatal(cache.Run(context.Background())) }()
	http.HandleFunc("/"+name, func(w http.ResponseWriter, _ *http.Request) {
		result := viewOf(cache.All())
		result.Live = cache.Status().Live
		json.NewEncoder(w).Encode(result)
	})
}

func viewOf(records []metad.Record[data], err error) view {
	for name, known := range map[string]error{
		"ErrStale": metad.ErrStale, "ErrNotLoaded": metad.ErrNotLoaded,
		"ErrNotFound": metad.ErrNotFound, "ErrPermissionDenied": metad.ErrPermissionDenied,
	} {
		if errors.Is(err, known) {
			return view{Error: name}
		}
	}
	if err != nil {
		return view{Error: err.Error()}
	}
	result := view{Records: map[string]versioned{}}
	for _, record := range records {
		result.Records[record.ID] = versioned{record.Version, record.Data}
	}
	return result
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
