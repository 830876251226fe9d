package metad

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/nats-io/nats.go"
)

var (
	namePattern   = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	prefixPattern = regexp.MustCompile(`^[^\s.*>]+(\.[^\s.*>]+)*$`)
	wordStart     = regexp.MustCompile(`(^_?|-)[a-z]`)
)

// Fields is a JSON object, such as a key, a filter or the data of a command.
type Fields map[string]any

// Client sends the requests of one namespace. It is safe for concurrent use.
type Client struct {
	transport     *transport
	subjectPrefix string
	namespace     string
	watchesKinds  bool
	lifetime      *lifetime
}

// Option configures a [Client].
type Option func(*Client)

// SubjectPrefix sets the cluster's METAD_SUBJECT_PREFIX. The default is "metad.v1".
func SubjectPrefix(prefix string) Option {
	return func(c *Client) { c.subjectPrefix = prefix }
}

// WatchKinds makes each cache and wait use the subject of its kind, so that the broker's user needs access
// to that kind only. The nodes must run with METAD_WATCH_KINDS=on.
func WatchKinds() Option {
	return func(c *Client) { c.watchesKinds = true }
}

// New returns a client for a namespace. It sends nothing, and the connection may still be down.
// Open the connection with [ConnectOptions]. Create one client for each namespace, and keep it.
//
// The broker reports a denied subject only to the connection's error handler. New therefore
// installs a handler, which also calls the previous one. Set your own handler before you call New.
func New(conn *nats.Conn, namespace string, options ...Option) (*Client, error) {
	c := &Client{subjectPrefix: "metad.v1", namespace: namespace, lifetime: &lifetime{}}
	for _, option := range options {
		option(c)
	}
	if err := checkName("namespace", namespace); err != nil {
		return nil, err
	}
	switch {
	case conn == nil:
		return nil, fmt.Errorf("%w: the connection is nil", ErrInvalidArgument)
	case namespace == "_all":
		return nil, fmt.Errorf("%w: a client serves one namespace, not _all", ErrInvalidArgument)
	case !prefixPattern.MatchString(c.subjectPrefix):
		return nil, fmt.Errorf("%w: the prefix %q is not a subject", ErrInvalidArgument, c.subjectPrefix)
	}
	if dialer, ok := conn.Opts.CustomDialer.(brokerDialer); ok {
		dialer.identity.follow(conn)
	}
	c.transport = newTransport(conn, namespace)
	return c, nil
}

// Close ends the client's calls, caches and subscriptions, and leaves the connection open. Running and
// later calls fail with [ErrClosed], and a command that was already sent also with [ErrOutcomeUnknown].
//
// Close waits until the caches have saved their files and removed their registrations, and until their
// callbacks have returned, so a callback must not call it. It may be called more than once.
func (c *Client) Close() {
	c.lifetime.close()
	c.transport.close()
}

// Lookup returns a record as of every command that was acknowledged before the call, or
// [ErrNotFound]. The key is a map or a struct with the key fields of the kind.
//
// Lookup retries until ctx ends, or for 30 seconds if ctx has no deadline.
func Lookup[T any](ctx context.Context, c *Client, kind string, key any) (Record[T], error) {
	return readRecord[T](ctx, c, c.subject("query", requestName("Get", kind)), kind, key)
}

// Reveal is like [Lookup], but returns the clear values of the record's secret fields. Lookup and
// [Cache] give sealed texts in their place. The broker must allow the subject reveal.<namespace>.<kind>.
//
// If the node lacks the key of a value, the error is [ErrRuleViolated] with the rule secret-key-missing.
func Reveal[T any](ctx context.Context, c *Client, kind string, key any) (Record[T], error) {
	record, err := readRecord[T](ctx, c, c.subject("reveal", kind), kind, key)
	if errors.Is(err, nats.ErrNoResponders) {
		err = fmt.Errorf("%w; only running nodes that have a key file (METAD_FIELD_KEYS_FILE) reveal secret fields", err)
	}
	return record, err
}

// readRecord sends the key of a record to a subject that replies with the record.
func readRecord[T any](ctx context.Context, c *Client, subject, kind string, key any) (Record[T], error) {
	if err := checkName("kind", kind); err != nil {
		return Record[T]{}, err
	}
	var reply queryReply
	if _, err := c.call(ctx, subject, Fields{"params": key}, &reply); err != nil {
		return Record[T]{}, err
	}
	return decodeRecord[T](&reply.Item)
}

// requestName joins a verb and the name or the plural of a kind, as in GetGpuPool for gpu-pool.
func requestName(verb, noun string) string {
	name := verb + wordStart.ReplaceAllStringFunc(noun, func(start string) string {
		return strings.ToUpper(start[len(start)-1:])
	})
	if strings.HasPrefix(noun, "_") {
		return "_" + name
	}
	return name
}

// call sends a request with retries. The first result is true if the request has failed, but one of
// its attempts may have taken effect.
func (c *Client) call(ctx context.Context, subject string, body, reply any) (mayHaveRun bool, err error) {
	data, err := json.Marshal(body)
	if err != nil {
		return false, &causedError{ErrInvalidArgument, err}
	}
	err = c.lifetime.run(ctx, func(ctx context.Context) (err error) {
		mayHaveRun, err = retry(ctx, sleep, func(ctx context.Context) error {
			return c.transport.request(ctx, subject, data, attemptTimeout, reply)
		})
		return err
	})
	return mayHaveRun, err
}

func (c *Client) subject(purpose string, names ...string) string {
	return strings.Join(append([]string{c.subjectPrefix, purpose, c.namespace}, names...), ".")
}

func (c *Client) watchSubject(kind string) string {
	if c.watchesKinds {
		return c.subject("watch", kind)
	}
	return c.subject("watch")
}

// watchSubjectHint names the setting that is likely to be missing if a watch's subject does not work.
func (c *Client) watchSubjectHint(err error) string {
	var denied *publishDeniedError
	switch {
	case c.watchesKinds && errors.Is(err, nats.ErrNoResponders):
		return "; the option WatchKinds needs running nodes with METAD_WATCH_KINDS=on"
	case !c.watchesKinds && errors.As(err, &denied):
		return "; a user with access to one kind needs the option WatchKinds"
	}
	return ""
}

// checkName rejects a name that would not be exactly one token of a subject.
func checkName(what, name string) error {
	if namePattern.MatchString(name) {
		return nil
	}
	return fmt.Errorf("%w: the %s %q must consist of A-Z a-z 0-9 _ -", ErrInvalidArgument, what, name)
}
