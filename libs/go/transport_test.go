package metad

import (
	"testing"

	"github.com/nats-io/nats.go"
)

func TestInboxPrefixNamesTheNamespace(t *testing.T) {
	for given, want := range map[string]string{
		"":                           "_INBOX.acme",
		"_INBOX.acme.router":         "_INBOX.acme.router",
		"_INBOX.{namespace}.backend": "_INBOX.acme.backend",
	} {
		conn := &nats.Conn{Opts: nats.Options{InboxPrefix: given}}
		if got := newTransport(conn, "acme").inboxPrefix; got != want {
			t.Errorf("the prefix %q gives %q, want %q", given, got, want)
		}
	}
}
