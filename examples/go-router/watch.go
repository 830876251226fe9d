package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/nats-io/nats.go"
)

// A large snapshot can keep a node busy for longer than a few heartbeats.
const snapshotSilenceMax = 15 * time.Second

// The minimum time between two attempts to leave a stale node.
const searchPause = 5 * time.Second

var errLost = errors.New("a message was lost")

// message is any message of a watch.
type message struct {
	Event, ID, Reason  string
	Confirmed          string
	Record             *Resource
	Position, Previous position
	Left, More, Behind bool
	Ordinal, StaleMs   int
	Messages           *int
}

// nodeReply is the reply to a ping, or to a request to open a watch.
type nodeReply struct {
	Node                 string
	HeartbeatMs, StaleMs int
}

// watcher holds the state that passes from one watch to the next.
type watcher struct {
	client     *Client
	cache      *Cache
	filter     Fields
	reached    *position // The position of the cache, or nil if it needs a snapshot.
	node       string    // The node for the next watch, or "" for any node.
	searchedAt time.Time // The time of the last attempt to leave a stale node.
}

// Watch keeps cache up to date with the resources that match a label selector. It returns when ctx
// ends or metad rejects the watch for good.
func (c *Client) Watch(ctx context.Context, selector string, cache *Cache) error {
	w := watcher{client: c, cache: cache, filter: Fields{"kind": "resource", "selector": selector}}
	for {
		err := w.watchOnce(ctx)
		cache.expireIn(0)
		log.Printf("the watch ended: %v", err)
		var reply *Error
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			w.node = w.findNode(ctx)
		case !errors.As(err, &reply):
		case reply.Code == "POSITION_COMPACTED" || reply.Code == "INCARNATION_CHANGED":
			w.reached = nil
		case !waitToRetry(ctx, err):
			return err
		}
		if !sleep(ctx, retryPause) {
			return ctx.Err()
		}
	}
}

// watchOnce opens a watch on a new inbox, and consumes it until it fails.
func (w *watcher) watchOnce(ctx context.Context) error {
	sub, err := w.client.conn.SubscribeSync(w.client.conn.NewInbox())
	if err != nil {
		return err
	}
	defer sub.Unsubscribe()
	subject := w.client.subject("watch")
	defer w.client.conn.Publish(subject, fmt.Appendf(nil, `{"close":"cache","inbox":%q}`, sub.Subject))

	from := "snapshot"
	if w.reached != nil {
		from = w.reached.String()
	}
	request := Fields{
		"watchId": "cache", "inbox": sub.Subject, "filter": w.filter, "from": from,
		"consistency": "linearizable", "heartbeat": true, "node": w.node,
	}
	w.node = ""
	var reply nodeReply
	if err := w.client.request(ctx, subject, request, &reply); err != nil {
		return err
	}
	log.Printf("watching on %s from %s", reply.Node, from)
	if w.cache.MaxStale > 0 {
		open, cancel := context.WithCancel(ctx)
		defer cancel()
		go w.client.requestConfirmations(open, sub.Subject, reply.Node, w.cache.MaxStale/3)
	}
	return w.consume(ctx, sub, reply)
}

func (w *watcher) consume(ctx context.Context, sub *nats.Subscription, host nodeReply) error {
	silenceMax := time.Duration(host.HeartbeatMs) * time.Millisecond * 5 / 2
	wasStale := host.StaleMs > 0
	var held []message // An incomplete snapshot or log entry.
	count, live := 0, false
	reconnects := w.client.conn.Stats().Reconnects
	for ctx.Err() == nil {
		m, err := w.receive(ctx, sub, silenceMax)
		if err != nil {
			return err
		}
		if w.client.conn.Stats().Reconnects != reconnects {
			return errors.New("the connection was interrupted")
		}
		if m.Messages != nil && *m.Messages != count {
			return errLost
		}
		switch m.Event {
		case "snapshot":
			held = append(held, m)
		case "snapshot-end":
			w.cache.replace(held)
			w.reached, held, live = &m.Position, nil, !wasStale
		case "change":
			if !w.isNext(m, held) {
				return errLost
			}
			if held = append(held, m); !m.More {
				w.cache.apply(held)
				w.reached.advance(m.Position)
				held = nil
			}
		case "progress":
			if w.reached != nil && len(held) == 0 {
				w.reached.advance(m.Position)
				live = !m.Behind
				if sentAt, ok := parseToken(m.Confirmed); ok {
					w.cache.confirm(sentAt)
				}
			}
		case "reset":
			return &Error{Code: m.Reason, Message: "the node reset the watch", Retryable: true}
		}
		if m.Event != "heartbeat" {
			count++
		}
		if m.StaleMs > 0 {
			live, wasStale = false, true
			w.cache.expireIn(0)
			if w.node = w.findCurrentNode(ctx, host.Node); w.node != "" {
				return errors.New("the node is stale")
			}
		}
		if live {
			w.cache.expireIn(silenceMax)
		}
	}
	return ctx.Err()
}

// isNext reports whether change directly follows the changes received so far.
func (w *watcher) isNext(change message, held []message) bool {
	if w.reached == nil || change.Ordinal != len(held) {
		return false
	}
	if len(held) > 0 {
		return change.Position.String() == held[0].Position.String()
	}
	return w.reached.includes(change.Previous)
}

// receive returns the next message. If the node is silent, it chooses the next node and fails.
func (w *watcher) receive(ctx context.Context, sub *nats.Subscription, silenceMax time.Duration) (m message, err error) {
	if w.reached == nil {
		silenceMax = snapshotSilenceMax
	}
	msg, err := sub.NextMsg(silenceMax)
	if errors.Is(err, nats.ErrTimeout) {
		node := w.findNode(ctx)
		// A message that has arrived meanwhile shows that the old node is still running.
		if msg, err = sub.NextMsg(0); err != nil {
			w.node = node
			return m, errors.New("the node is silent")
		}
	}
	if err == nil && msg.Reply != "" {
		err = msg.Respond(nil) // Flow control: the node pauses until it has this reply.
	}
	if err == nil {
		err = json.Unmarshal(msg.Data, &m)
	}
	return m, err
}

// findCurrentNode returns a node that is current in the watch's partitions and is not the stale
// one, or "" if it finds none. A stale node delays its reply, so the first reply is the best.
func (w *watcher) findCurrentNode(ctx context.Context, stale string) string {
	if time.Since(w.searchedAt) < searchPause {
		return ""
	}
	w.searchedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var reply nodeReply
	err := w.client.request(ctx, w.client.subject("watch"), Fields{"ping": true, "filter": w.filter}, &reply)
	if err != nil || reply.StaleMs > 0 || reply.Node == stale {
		return ""
	}
	return reply.Node
}

// findNode returns the first node to answer a ping, because the broker may choose a frozen one.
func (w *watcher) findNode(ctx context.Context) string {
	for {
		var reply nodeReply
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		err := w.client.request(attempt, w.client.subject("watch"), Fields{"ping": true}, &reply)
		cancel()
		if err == nil || !waitToRetry(ctx, err) {
			return reply.Node
		}
	}
}
