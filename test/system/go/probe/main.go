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
	filter      = flag.String("filter", "{}", "filter of the caches, as JSON")
	maxStale    = flag.Duration("max-stale", time.Second, "bound on staleness")
	instance    = flag.String("instance", "", "if set, the caches are the named readers plain and bounded")
	skipChanges = flag.Bool("skip-changes", false, "whether OnChange may miss changes")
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

	// OnChange blocks on a record in the cell "held" until the test releases it.
	released := make(chan struct{})
	http.HandleFunc("/"+namespace+"/release", func(w http.ResponseWriter, _ *http.Request) {
		released <- struct{}{}
		json.NewEncoder(w).Encode(view{})
	})
	onChange := func(change metad.Change[data]) {
		if change.After != nil && change.After.Data["cell"] == "held" {
			<-released
		}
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
	http.HandleFunc("/"+namespace+"/close", func(w http.ResponseWriter, _ *http.Request) {
		client.Close()
		json.NewEncoder(w).Encode(view{})
	})
	http.HandleFunc("/"+namespace+"/move", func(w http.ResponseWriter, r *http.Request) {
		result, err := client.Command(r.Context(), "PutPlacement", data{"name": "acme", "cell": r.FormValue("cell")})
		check(err)
		config := metad.WaitConfig{Position: result.Position, Expect: []string{"plain", "bounded"}}
		waited, err := client.WaitForReaders(r.Context(), "placement", config)
		check(err)
		json.NewEncoder(w).Encode(data{"position": result.Position, "covered": waited.Covered})
	})
	serveCache(client, namespace+"/plain", metad.CacheConfig[data]{File: filepath.Join(*folder, namespace), OnChange: onChange, SkipChanges: *skipChanges})
	serveCache(client, namespace+"/bounded", metad.CacheConfig[data]{MaxStale: *maxStale})
}

func serveCache(client *metad.Client, name string, config metad.CacheConfig[data]) {
	var cache *metad.Cache[data]
	if *instance != "" {
		config.Reader, config.Instance = filepath.Base(name), *instance
	}
	check(json.Unmarshal([]byte(*filter), &config.Filter))
	if *instance != "" && config.OnChange == nil {
		var first sync.Once
		config.SkipChanges = true
		config.OnChange = func(change metad.Change[data]) {
			first.Do(func() {
				_, err := cache.Get(change.ID)
				log.Printf("%s: error of the first read in OnChange: %v", name, err)
			})
		}
	}
	config.OnOpen = func(node, from string) { log.Printf("%s: watching on %s from %s", name, node, from) }
	config.OnError = func(err error) { log.Printf("%s: %v", name, err) }
	cache, err := metad.NewCache(client, "placement", config)
	check(err)
	go func() {
		if err := cache.Run(context.Background()); !errors.Is(err, metad.ErrClosed) {
			log.Fatal(err)
		}
	}()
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
