package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	attemptTimeout = 3 * time.Second // A node looks for a leader for up to 2 s.
	retryPause     = 100 * time.Millisecond
)

// ErrOutcomeUnknown means that a command may have taken effect, or may still do so.
var ErrOutcomeUnknown = errors.New("the outcome is unknown")

// Error is an error reply from metad.
type Error struct {
	Code, Message       string
	Status              int
	Definite, Retryable bool
	Details             struct {
		Rule         string
		RetryAfterMs float64
	}
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Fields is a JSON object.
type Fields map[string]any

// Resource is the part of a resource record that the router needs.
type Resource struct {
	ID   string // "<tenantId>/<resourceId>"
	Data struct{ Node string }
}

// Result is the reply to a command.
type Result struct {
	Outcome string `json:"outcome"` // "applied", "noop" or "duplicate"
	Version int64  `json:"version"`
}

// Client sends requests for one namespace. It is safe for concurrent use.
type Client struct {
	conn              *nats.Conn
	prefix, namespace string
}

// Connect connects to the broker. The usual subject prefix is "metad.v1".
func Connect(url, prefix, namespace string) (*Client, error) {
	conn, err := nats.Connect(url, nats.CustomInboxPrefix("_INBOX."+namespace), nats.MaxReconnects(-1))
	if err != nil {
		return nil, err
	}
	return &Client{conn, prefix, namespace}, nil
}

// Lookup returns a resource as of every command acknowledged so far. It retries until ctx ends.
func (c *Client) Lookup(ctx context.Context, tenant, resource string) (Resource, error) {
	query := Fields{"params": Fields{"tenantId": tenant, "resourceId": resource}}
	for {
		var reply struct{ Item Resource }
		err := c.request(ctx, c.subject("query")+".GetResource", query, &reply)
		if err == nil || !waitToRetry(ctx, err) {
			return reply.Item, err
		}
	}
}

// Command runs a command at most once, if the precondition expect holds or is nil. It retries until
// ctx ends. After any error other than ErrOutcomeUnknown, the command has not taken effect.
func (c *Client) Command(ctx context.Context, name string, data, expect Fields) (Result, error) {
	// Every attempt has the same id, so metad answers a retry with the first outcome.
	command := struct {
		ID     string `json:"commandId"`
		Data   Fields `json:"data"`
		Expect Fields `json:"expect"`
	}{newUUIDv7(), data, expect}

	mayHaveRun := false
	for {
		var result Result
		err := c.request(ctx, c.subject("cmd")+"."+name, command, &result)
		var reply *Error
		switch {
		case err == nil:
			return result, nil
		case errors.Is(err, nats.ErrNoResponders): // No node received this attempt.
		case !errors.As(err, &reply) || !reply.Definite:
			mayHaveRun = true
		case reply.Status == 409 || reply.Status == 422:
			// A rejection by a precondition or rule also settles the earlier attempts.
			return Result{}, err
		}
		if !waitToRetry(ctx, err) {
			if mayHaveRun {
				err = fmt.Errorf("command %s: %w: %v", command.ID, ErrOutcomeUnknown, err)
			}
			return Result{}, err
		}
	}
}

func (c *Client) subject(purpose string) string {
	return c.prefix + "." + purpose + "." + c.namespace
}

// request makes one attempt, and returns an error reply as an *Error.
func (c *Client) request(ctx context.Context, subject string, body, reply any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	msg, err := c.conn.RequestWithContext(ctx, subject, data)
	if err != nil {
		return err
	}
	var failure struct{ Error *Error }
	if err := json.Unmarshal(msg.Data, &failure); err != nil {
		return err
	}
	if failure.Error != nil {
		return failure.Error
	}
	return json.Unmarshal(msg.Data, reply)
}

// waitToRetry reports whether to repeat a request that failed with err, and pauses first if so.
func waitToRetry(ctx context.Context, err error) bool {
	var reply *Error
	if errors.As(err, &reply) {
		pause := retryPause + time.Duration(reply.Details.RetryAfterMs)*time.Millisecond
		return reply.Retryable && reply.Details.Rule != "command-id-forgotten" && sleep(ctx, pause)
	}
	unanswered := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrNoResponders)
	return unanswered && sleep(ctx, retryPause)
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// newUUIDv7 returns a UUID that contains the time, so that metad can refuse a very late retry.
func newUUIDv7() string {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], uint64(time.Now().UnixMilli())<<16)
	if _, err := rand.Read(b[6:]); err != nil {
		panic(err)
	}
	b[6] = b[6]&0x0f | 0x70 // version
	b[8] = b[8]&0x3f | 0x80 // variant
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
