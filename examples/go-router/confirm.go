package main

import (
	"context"
	"errors"
	"log"
	"strconv"
	"time"
)

// A token is the time since startedAt, which Go measures with the monotonic clock.
var startedAt = time.Now()

// parseToken returns the time at which the request with this token was sent.
func parseToken(token string) (time.Time, bool) {
	elapsed, err := strconv.ParseInt(token, 10, 64)
	return startedAt.Add(time.Duration(elapsed)), err == nil
}

// requestConfirmations asks the node of a watch for confirmations until ctx ends. They arrive in
// the watch, after the changes that they cover, so the replies matter only for their errors.
func (c *Client) requestConfirmations(ctx context.Context, inbox, node string, interval time.Duration) {
	for {
		token := strconv.FormatInt(int64(time.Since(startedAt)), 10)
		request := Fields{"confirm": "cache", "inbox": inbox, "node": node, "token": token}
		go func() {
			var reply *Error
			if errors.As(c.request(ctx, c.subject("watch"), request, &struct{}{}), &reply) {
				log.Printf("%s did not confirm the cache: %v", node, reply)
			}
		}()
		if !sleep(ctx, interval) {
			return
		}
	}
}
