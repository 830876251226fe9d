package metad

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// attemptTimeout exceeds the 2 s for which a node looks for a leader.
	attemptTimeout = 3 * time.Second
	// defaultTimeout limits the retries of a call whose context has no deadline.
	defaultTimeout = 30 * time.Second
	backoffMin     = 50 * time.Millisecond
	backoffMax     = 2 * time.Second
)

// retry repeats attempt until it succeeds or fails for good, or until ctx ends. The first result is
// true if the call has failed, but one of its attempts may have taken effect.
func retry(
	ctx context.Context,
	sleep func(context.Context, time.Duration) bool,
	attempt func(context.Context) error,
) (bool, error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	mayHaveRun := false
	var last error
	for failures := 1; ; failures++ {
		err := attempt(ctx)
		if err == nil || settlesEarlierAttempts(err) {
			return false, err
		}
		mayHaveRun = mayHaveRun || !hadNoEffect(err)
		if last != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return mayHaveRun, &causedError{ctx.Err(), last}
		}
		if !isRetryable(err) {
			return mayHaveRun, err
		}
		if last = err; !sleep(ctx, retryDelay(failures, err)) {
			return mayHaveRun, &causedError{ctx.Err(), last}
		}
	}
}

func withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, hasDeadline := ctx.Deadline(); hasDeadline {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, defaultTimeout)
}

// settlesEarlierAttempts reports whether err proves that no attempt with the same command id has
// succeeded. The function of this name in libs/contract gives the reasons.
func settlesEarlierAttempts(err error) bool {
	reply := asReply(err)
	if reply == nil {
		return false
	}
	switch reply.Code {
	case "VERSION_CONFLICT", "PRECONDITION_FAILED", "ALREADY_OWNED":
		return true
	case "RULE_VIOLATED", "NOT_FOUND", "INVALID_ARGUMENT":
		return reply.details().Position != ""
	}
	return false
}

func hadNoEffect(err error) bool {
	if reply := asReply(err); reply != nil {
		return reply.Definite
	}
	return errors.As(err, &unsentError{})
}

func isRetryable(err error) bool {
	if reply := asReply(err); reply != nil {
		return reply.Retryable && reply.Rule() != "command-id-forgotten"
	}
	return errors.Is(err, nats.ErrTimeout) ||
		errors.Is(err, nats.ErrNoResponders) ||
		errors.Is(err, nats.ErrDisconnected) ||
		errors.Is(err, nats.ErrReconnectBufExceeded)
}

// retryDelay returns the time that the node has asked for, plus a random part of a backoff that
// doubles with each failure. Clients that have failed together thus do not retry together.
func retryDelay(failures int, err error) time.Duration {
	delay := doubled(backoffMin, failures-1, backoffMax) * time.Duration(randomBytes(1)[0]) / 255
	if reply := asReply(err); reply != nil {
		delay += reply.retryAfter()
	}
	return delay
}

// doubled doubles d a number of times, up to a limit.
func doubled(d time.Duration, times int, limit time.Duration) time.Duration {
	for ; times > 0 && d < limit; times-- {
		d *= 2
	}
	if d > limit {
		return limit
	}
	return d
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// randomBytes does not use math/rand, which gives every process the same numbers in Go 1.19.
func randomBytes(count int) []byte {
	bytes := make([]byte, count)
	if _, err := rand.Read(bytes); err != nil {
		panic(err)
	}
	return bytes
}
