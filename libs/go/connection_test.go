package metad

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"
)

// With the defaults of nats.go, the connection would stay for longer than the test's patience.
func TestCacheLeavesAFrozenBroker(t *testing.T) {
	t.Parallel()
	for name, messages := range map[string]int{"idle": 0, "with a full socket": 200} {
		messages := messages
		t.Run(name, func(t *testing.T) {
			frozen, other := startBroker(t, maySubscribe), startAnotherBroker(t, maySubscribe)
			other.serve("watch.prod", other.serveWatch)
			frozen.url += "," + other.url
			conn := frozen.connect("router", ConnectOptions(), nats.DontRandomize())
			client, err := New(conn, "prod")
			must(t, err)
			c := runCache(t, client)
			c.awaitReport(t, nats.ErrNoResponders)

			must(t, frozen.server.Process.Signal(syscall.SIGSTOP))
			go func() {
				for i, data := 0, make([]byte, 500_000); i < messages && conn.Stats().Reconnects == 0; i++ {
					conn.Publish("filler", data)
				}
			}()
			must(t, c.Ready(testContext(t)))
			equal(t, conn.ConnectedUrl(), other.url)
		})
	}
}

func TestConnectOutlastsAReloadDuringTheLogin(t *testing.T) {
	b := startBroker(t, routerRole)
	// nats.go asks for the token between the broker's greeting and the login.
	reload := nats.TokenHandler(func() string {
		hasReloaded := func() bool {
			log, _ := os.ReadFile(filepath.Join(b.folder, "log"))
			return strings.Contains(string(log), "Reloaded server")
		}
		if !hasReloaded() {
			must(t, b.server.Process.Signal(syscall.SIGHUP))
			eventually(t, "the broker has reloaded", hasReloaded)
		}
		return ""
	})
	conn, err := Connect(b.url, ConnectOptions(), nats.UserInfo("router", "secret"), nats.Timeout(patience), reload)
	must(t, err)
	conn.Close()
}

func TestConnectReportsAWrongPasswordAfterTwoLogins(t *testing.T) {
	b, logins := startBroker(t, routerRole), 0
	count := nats.TokenHandler(func() string { logins++; return "" })
	_, err := Connect(b.url, ConnectOptions(), nats.UserInfo("router", "wrong"), nats.Timeout(patience), count)
	mentions(t, err, "Authorization Violation")
	equal(t, logins, 2)
}

func TestRejectedLoginIsReported(t *testing.T) {
	conn := startBroker(t, routerRole).connect("nobody", ConnectOptions(), nats.RetryOnFailedConnect(true))
	client, err := New(conn, "prod")
	must(t, err)
	c := runCache(t, client)
	eventually(t, "the cache names the cause", func() bool {
		return strings.Contains(strings.ToLower(fmt.Sprint(c.Status().Err)), "authorization")
	})
}

func TestCloseEndsCallsAndCachesButNotTheConnection(t *testing.T) {
	b := startBroker(t, routerRole)
	b.serve("watch.prod.site", b.serveWatch)
	client, ctx := b.client(WatchKinds()), testContext(t)
	config := CacheConfig[site]{File: filepath.Join(t.TempDir(), "sites"), OnError: func(error) {}}
	cache, err := NewCache(client, "site", config)
	must(t, err)
	ended := make(chan error, 1)
	go func() { ended <- cache.Run(ctx) }()
	must(t, cache.Ready(ctx))

	b.serve("cmd.prod.PutSite", func(Fields) string { client.Close(); return "" })
	_, err = client.Command(ctx, "PutSite", site{"eu"})
	is(t, err, ErrOutcomeUnknown)
	is(t, err, ErrClosed)
	client.Close()
	saved, err := NewCache(client, "site", config)
	must(t, err)
	newTestCache(t, config).wantRecords("a=eu")
	equal(t, client.transport.conn.NumSubscriptions(), 0)
	equal(t, client.transport.conn.IsConnected(), true)
	is(t, <-ended, ErrClosed)
	_, err = cache.Get("a")
	is(t, err, ErrStale)

	is(t, saved.Run(ctx), ErrClosed)
	_, err = client.Command(ctx, "PutSite", site{"eu"})
	equal(t, err, ErrClosed)
}

func TestWebsocketWithoutTLS(t *testing.T) {
	b := startBroker(t, routerRole)
	login := nats.UserInfo("router", "secret")
	withoutScheme := b.websocketURL + ", localhost" + portOf(b.websocketURL)
	for _, urls := range []string{b.websocketURL, strings.ToUpper(b.websocketURL), withoutScheme} {
		conn, err := nats.Connect(urls, ConnectOptions(), login, nats.Timeout(patience))
		must(t, err)
		defer conn.Close()
		_, err = New(conn, "prod")
		must(t, err)
		must(t, conn.Flush())
	}

	withTLS := b.websocketURL + ",wss://localhost" + portOf(b.websocketURL)
	_, err := nats.Connect(withTLS, ConnectOptions(), login, nats.Timeout(patience))
	mentions(t, err, "TLS handshake")
}

func TestWebsocketWithoutTLSReconnects(t *testing.T) {
	first, second := startBroker(t, routerRole), startAnotherBroker(t, routerRole)
	conn, err := nats.Connect(first.websocketURL+","+second.websocketURL, ConnectOptions(),
		nats.UserInfo("router", "secret"), nats.Timeout(patience), nats.DontRandomize())
	must(t, err)
	defer conn.Close()
	_, err = New(conn, "prod")
	must(t, err)
	must(t, first.server.Process.Kill())
	eventually(t, "it moves to the second broker", func() bool {
		return conn.ConnectedUrl() == second.websocketURL
	})
}
