package metad

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
)

func TestNoValueShowsACredential(t *testing.T) {
	conn := &nats.Conn{Opts: nats.Options{Url: "nats://app:sesame@127.0.0.1", Password: "sesame", Token: "sesame"}}
	client, err := New(conn, "prod")
	must(t, err)
	cache, err := NewCache(client, "site", CacheConfig[site]{Reader: "gateway"})
	must(t, err)
	values := []any{client, *client, cache}
	for _, password := range []string{"sesame%zz", "sesame/x", "sesame#x", "sesame x"} {
		_, err := Connect("nats://app:"+password+"@127.0.0.1:1", ConnectOptions())
		is(t, err, ErrInvalidArgument)
		values = append(values, err)
	}
	for _, value := range values {
		encoded, _ := json.Marshal(value)
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
			if text := fmt.Sprintf(verb, value) + string(encoded); strings.Contains(text, "sesame") {
				t.Errorf("%s of %T shows a credential: %s", verb, value, text)
			}
		}
	}
}
