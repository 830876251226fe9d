package metad

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

var denialPattern = regexp.MustCompile(`(?i)permissions violation for (publish|subscription) to "([^"]+)"`)

// denial is the broker's report that it has refused a message or a subscription.
type denial struct {
	isPublish bool
	subject   string
}

// denialListener receives the first denial for which explain returns an error.
type denialListener struct {
	explain func(denial) error
	denied  chan error
}

// transport makes single attempts at requests, and passes the broker's denials to those who wait.
//
// It does not use the requests of nats.Conn, for two reasons. Their inbox lacks the namespace unless
// the program sets a prefix, and their subscription is not made again after the broker has denied it.
type transport struct {
	conn        *nats.Conn
	inboxPrefix string
	// replyInbox is the subject below which each request has a reply subject of its own.
	replyInbox string
	// watchInbox begins the inboxes of all watches, so that a node can limit them together.
	watchInbox string

	mu sync.Mutex
	// replies is nil before the first request, and after the broker has denied the subscription.
	replies   *nats.Subscription
	sent      uint64
	pending   map[string]chan *nats.Msg
	listeners map[*denialListener]struct{}
}

func newTransport(conn *nats.Conn, namespace string) *transport {
	t := &transport{
		conn:        conn,
		inboxPrefix: conn.Opts.InboxPrefix,
		pending:     map[string]chan *nats.Msg{},
		listeners:   map[*denialListener]struct{}{},
	}
	if t.inboxPrefix == "" {
		t.inboxPrefix = nats.InboxPrefix + namespace
	}
	t.inboxPrefix = strings.Replace(t.inboxPrefix, ".{namespace}", "."+namespace, 1)
	t.replyInbox = t.inboxPrefix + "." + newToken()
	t.watchInbox = t.inboxPrefix + "." + newToken()
	previous := conn.ErrorHandler()
	conn.SetErrorHandler(func(conn *nats.Conn, sub *nats.Subscription, err error) {
		if match := denialPattern.FindStringSubmatch(err.Error()); match != nil {
			t.handleDenial(denial{strings.EqualFold(match[1], "publish"), match[2]})
		}
		if previous != nil {
			previous(conn, sub, err)
		}
	})
	return t
}

// close ends the subscription for replies. The error handler stays, because a later one may call it.
func (t *transport) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.replies != nil {
		_ = t.replies.Unsubscribe() // A closed connection has no subscriptions.
		t.replies = nil
	}
}

func (t *transport) newWatchInbox() string {
	return t.watchInbox + "~" + newToken()
}

func newToken() string {
	return strings.TrimPrefix(nats.NewInbox(), nats.InboxPrefix)
}

// request makes one attempt, and decodes the reply. It returns an error reply as an *Error.
func (t *transport) request(ctx context.Context, subject string, body []byte, timeout time.Duration, reply any) error {
	if err := ctx.Err(); err != nil {
		return unsentError{err}
	}
	// A denial names only a subject, so it may concern another request than this one. The request
	// therefore does not count as unsent.
	denied, stopListening := t.listen(func(d denial) error {
		if d.isPublish && d.subject == subject {
			return &publishDeniedError{subject}
		}
		return t.explainInboxDenial(d, t.replyInbox+".*")
	})
	defer stopListening()

	replySubject, replies, err := t.addPending()
	if err != nil {
		return unsentError{err}
	}
	defer t.removePending(replySubject)
	if err := t.conn.PublishRequest(subject, replySubject, body); err != nil {
		return unsentError{err}
	}

	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case msg := <-replies:
		return decodeReply(subject, msg, reply)
	case err := <-denied:
		return err
	case <-timer.C:
		return fmt.Errorf("no node has replied on %s to an inbox below %s: %w", subject, t.inboxPrefix, nats.ErrTimeout)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// send makes one attempt, and discards the reply. Nodes ignore a request without a reply subject.
func (t *transport) send(subject string, body []byte) error {
	return t.conn.PublishRequest(subject, t.replyInbox+".discarded", body)
}

// addPending returns a new reply subject and the channel of its reply. It fails while the connection
// is down, because nats.Conn would buffer the request and send it after its caller has given up.
func (t *transport) addPending() (string, <-chan *nats.Msg, error) {
	if t.conn.IsClosed() {
		return "", nil, nats.ErrConnectionClosed
	}
	if !t.conn.IsConnected() {
		if cause := t.conn.LastError(); cause != nil {
			return "", nil, fmt.Errorf("%w: %v", nats.ErrDisconnected, cause)
		}
		return "", nil, nats.ErrDisconnected
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.replies == nil {
		sub, err := t.conn.Subscribe(t.replyInbox+".*", t.handleReply)
		if err != nil {
			return "", nil, err
		}
		t.replies = sub
	}
	t.sent++
	subject := t.replyInbox + "." + strconv.FormatUint(t.sent, 36)
	replies := make(chan *nats.Msg, 1)
	t.pending[subject] = replies
	return subject, replies, nil
}

func (t *transport) removePending(replySubject string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.pending, replySubject)
}

// handleReply passes on the first reply to a request. Every node replies to a ping.
func (t *transport) handleReply(msg *nats.Msg) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if replies, ok := t.pending[msg.Subject]; ok {
		delete(t.pending, msg.Subject)
		replies <- msg
	}
}

func isNoResponders(msg *nats.Msg) bool {
	return len(msg.Data) == 0 && msg.Header.Get("Status") == "503"
}

func decodeReply(subject string, msg *nats.Msg, reply any) error {
	if isNoResponders(msg) {
		return unsentError{fmt.Errorf("no node serves %s: %w", subject, nats.ErrNoResponders)}
	}
	if query, ok := reply.(*queryReply); ok && query.scan(msg.Data) {
		return nil
	}
	var failure struct{ Error *Error }
	err := json.Unmarshal(msg.Data, &failure)
	if err == nil && failure.Error != nil {
		return failure.Error
	}
	if err == nil {
		err = json.Unmarshal(msg.Data, reply)
	}
	if err != nil {
		return fmt.Errorf("the reply on %s is malformed: %w", subject, err)
	}
	return nil
}

// listen returns a channel for the first denial that concerns the caller, and a function that ends
// the listening. The function explain returns nil for all other denials.
func (t *transport) listen(explain func(denial) error) (<-chan error, func()) {
	listener := &denialListener{explain, make(chan error, 1)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.listeners[listener] = struct{}{}
	return listener.denied, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.listeners, listener)
	}
}

func (t *transport) handleDenial(d denial) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.replies != nil && !d.isPublish && d.subject == t.replies.Subject {
		// The next request subscribes again, and succeeds once the permissions have been corrected.
		_ = t.replies.Unsubscribe()
		t.replies = nil
	}
	for listener := range t.listeners {
		if err := listener.explain(d); err != nil {
			delete(t.listeners, listener)
			listener.denied <- err
		}
	}
}

// explainInboxDenial returns an error if d denies the subscription to inbox, and nil otherwise.
func (t *transport) explainInboxDenial(d denial, inbox string) error {
	if d.isPublish || d.subject != inbox {
		return nil
	}
	return fmt.Errorf("%w: the broker denies subscribing below %s; connect with the nats.CustomInboxPrefix "+
		"that the user is allowed", ErrPermissionDenied, t.inboxPrefix)
}

// publishDeniedError means that the broker does not let the user send requests to a subject.
type publishDeniedError struct{ subject string }

func (e *publishDeniedError) Error() string {
	return fmt.Sprintf("%v: the broker denies publishing to %s", ErrPermissionDenied, e.subject)
}

func (e *publishDeniedError) Unwrap() error { return ErrPermissionDenied }
