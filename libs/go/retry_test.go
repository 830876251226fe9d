package metad

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

var (
	noLeader  = &Error{Code: "NO_LEADER", Status: 503, Definite: true, Retryable: true}
	unknown   = &Error{Code: "OUTCOME_UNKNOWN", Status: 504, Retryable: true}
	conflict  = &Error{Code: "VERSION_CONFLICT", Status: 409, Definite: true}
	overQuota = &Error{Code: "QUOTA_EXCEEDED", Status: 429, Definite: true}
	forgotten = &Error{Code: "OUTCOME_UNKNOWN", Retryable: true, Details: json.RawMessage(`{"rule":"command-id-forgotten"}`)}
)

// runAttempts lets the attempts fail with the given errors, and ends the context after the last one.
func runAttempts(t *testing.T, results ...error) (delays []time.Duration, mayHaveRun bool, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	sleep := func(_ context.Context, delay time.Duration) bool {
		if delays = append(delays, delay); len(delays) == len(results) {
			cancel()
		}
		return ctx.Err() == nil
	}
	mayHaveRun, err = retry(ctx, sleep, func(ctx context.Context) error {
		if _, hasDeadline := ctx.Deadline(); !hasDeadline {
			t.Error("the retries have no limit")
		}
		return results[len(delays)]
	})
	return delays, mayHaveRun, err
}

func TestOutcomeAfterRetries(t *testing.T) {
	nobody := unsentError{nats.ErrNoResponders}
	for name, test := range map[string]struct {
		results    []error
		pauses     int
		mayHaveRun bool
	}{
		"a success settles a timeout":               {[]error{nats.ErrTimeout, nil}, 1, false},
		"a precondition settles an unknown outcome": {[]error{unknown, conflict}, 1, false},
		"a quota does not settle a timeout":         {[]error{nats.ErrTimeout, overQuota}, 1, true},
		"a missing leader does not settle one":      {[]error{nats.ErrTimeout, noLeader}, 2, true},
		"definite errors leave no doubt":            {[]error{nobody, unsentError{nats.ErrDisconnected}, noLeader}, 3, false},
		"a quota is not retried":                    {[]error{overQuota}, 0, false},
		"a forgotten id is not retried":             {[]error{forgotten}, 0, true},
		"a closed connection is not retried":        {[]error{unsentError{nats.ErrConnectionClosed}}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			delays, mayHaveRun, err := runAttempts(t, test.results...)
			equal(t, len(delays), test.pauses)
			equal(t, mayHaveRun, test.mayHaveRun)
			is(t, err, test.results[len(test.results)-1])
			equal(t, errors.Is(err, context.Canceled), test.pauses == len(test.results))
		})
	}
}

func TestOnlyARejectionFromTheLogSettlesATimeout(t *testing.T) {
	logged := json.RawMessage(`{"position":"m1.aa.1.7"}`)
	for reply, settles := range map[*Error]bool{
		{Code: "RULE_VIOLATED", Status: 422, Details: json.RawMessage(`{"rule":"secret-key-missing"}`)}: false,
		{Code: "RULE_VIOLATED", Status: 422, Details: json.RawMessage(`{"rule":"feature-level"}`)}:      false,

		{Code: "CROSS_PARTITION", Status: 409}:                    false,
		{Code: "INVALID_ARGUMENT", Status: 400}:                   false,
		{Code: "COMMAND_ID_REUSED", Status: 409, Details: logged}: false,
		{Code: "DEADLINE_EXCEEDED", Status: 504, Details: logged}: false,
		{Code: "RULE_VIOLATED", Status: 422, Details: logged}:     true,
		{Code: "NOT_FOUND", Status: 404, Details: logged}:         true,
	} {
		reply.Definite = true
		if _, mayHaveRun, _ := runAttempts(t, nats.ErrTimeout, reply); mayHaveRun == settles {
			t.Errorf("after %s %s, mayHaveRun is %v", reply.Code, reply.Details, mayHaveRun)
		}
		_, mayHaveRun, _ := runAttempts(t, noLeader, reply)
		equal(t, mayHaveRun, false)
	}
}

func TestRetryWaitsAsLongAsTheNodeAsks(t *testing.T) {
	overloaded := &Error{Code: "OVERLOADED", Definite: true, Retryable: true, Details: json.RawMessage(`{"retryAfterMs":7000.5}`)}
	results := make([]error, 80)
	for i := range results {
		results[i] = overloaded
	}
	delays, _, _ := runAttempts(t, results...)
	const asked = 7000500 * time.Microsecond
	distinct := map[time.Duration]bool{}
	for _, delay := range delays {
		distinct[delay] = true
		if delay < asked || delay > asked+backoffMax {
			t.Errorf("the delay is %v", delay)
		}
	}
	if len(distinct) < 20 {
		t.Errorf("the delays have no jitter: %v", delays)
	}
}

func TestErrorMatchesOnlyItsOwnCode(t *testing.T) {
	is(t, conflict, ErrVersionConflict)
	equal(t, errors.Is(conflict, ErrPreconditionFailed), false)
	equal(t, errors.Is(&Error{Code: "UNKNOWN_QUERY", Status: 404}, ErrNotFound), false)
}

func TestErrorHasItsDeclaredCode(t *testing.T) {
	reply := &Error{Details: json.RawMessage(`{"rule":"unique","declared":{"code":"TAKEN","message":"taken"}}`)}
	equal(t, reply.DeclaredCode(), "TAKEN")
	equal(t, reply.DeclaredMessage(), "taken")
	equal(t, (&Error{Details: json.RawMessage(`{"rule":"unique"}`)}).DeclaredCode(), "")
}

func TestCommandIDIsAUUIDOfVersion7(t *testing.T) {
	id := NewCommandID()
	if !regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`).MatchString(id) {
		t.Errorf("the id is %s", id)
	}
	equal(t, id == NewCommandID(), false)
}

func TestLookupNames(t *testing.T) {
	for kind, want := range map[string]string{"tenant": "GetTenant", "gpu-pool": "GetGpuPool", "_lock": "_GetLock"} {
		equal(t, requestName("Get", kind), want)
	}
}
