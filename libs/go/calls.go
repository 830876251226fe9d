package metad

import "fmt"

const (
	// holdMax limits the time for which the first calls of OnChange wait for confirmations. It allows
	// for the loss of one request.
	holdMax = 2 * confirmationIntervalMax
	// If more than failedRecordsMax records have a failure at once, the reader keeps a failure for good.
	failedRecordsMax = 10000
	// failureCharsMax limits the text of one failure. A node keeps no more than that.
	failureCharsMax = 200
)

// changeCalls is the state of a cache's calls of OnChange. Only the goroutine of Run uses it.
type changeCalls[T any] struct {
	// held are the calls that wait, since heldAt, until they can read the cache.
	held   []changeCall[T]
	heldAt instant
	// failures has, for each record whose latest call has failed, the text of the error. The call for
	// another record need not make up for that. Only a named cache keeps failures.
	failures      map[string]string
	hasOverflowed bool
}

// changeCall is a call of OnChange. A change without records causes no call, and only has an outcome:
// decodeErr, or the deletion of a record that could never be decoded.
type changeCall[T any] struct {
	change    Change[T]
	origin    Origin
	decodeErr error
}

func (config *CacheConfig[T]) hasOnChange() bool { return config.countOnChange() > 0 }

// countOnChange returns how many of the three forms of OnChange are set.
func (config *CacheConfig[T]) countOnChange() (count int) {
	for _, isSet := range [...]bool{config.OnChange != nil, config.OnChangeWithError != nil, config.OnChangeWithOrigin != nil} {
		if isSet {
			count++
		}
	}
	return count
}

func (config *CacheConfig[T]) callOnChange(change Change[T], origin Origin) error {
	switch {
	case config.OnChangeWithOrigin != nil:
		return config.OnChangeWithOrigin(change, origin)
	case config.OnChangeWithError != nil:
		return config.OnChangeWithError(change)
	}
	config.OnChange(change)
	return nil
}

// schedule makes a call at once, unless the cache holds its calls.
func (c *Cache[T]) schedule(call changeCall[T]) {
	switch {
	case !c.config.hasOnChange():
	case !c.holdsCalls:
		c.call(call)
	default:
		if len(c.calls.held) == 0 {
			c.calls.heldAt = c.now()
		}
		c.calls.held = append(c.calls.held, call)
	}
}

// releaseCalls makes the held calls for which enough of the bound is left to read the cache. It pauses
// a long load, so that the cache can receive the next confirmation. With all, it makes every call.
func (c *Cache[T]) releaseCalls(all bool) {
	if !c.holdsCalls {
		return
	}
	calls := &c.calls
	all = all || len(calls.held) > 0 && c.now().since(calls.heldAt) >= holdMax
	// This goroutine is the only one that sets confirmedAt.
	mayCall := func() bool {
		return all || c.confirmedAt != nil && c.now().since(*c.confirmedAt) <= c.config.MaxStale/2
	}
	for len(calls.held) > 0 && mayCall() {
		c.call(calls.held[0])
		calls.held = calls.held[1:]
	}
	if len(calls.held) == 0 && (all || c.confirmedAt != nil) {
		calls.held = nil
		c.update(func() { c.holdsCalls, c.notifiedRevision = false, c.revision })
	}
}

func (c *Cache[T]) call(call changeCall[T]) {
	err := call.decodeErr
	if call.change.Before != nil || call.change.After != nil {
		if err = c.config.callOnChange(call.change, call.origin); err != nil {
			c.report(fmt.Errorf("OnChange has failed for %s: %w", call.change.ID, err))
		}
	}
	if c.reader != nil {
		c.calls.recordOutcome(call.change.ID, err)
	}
}

func (calls *changeCalls[T]) recordOutcome(id string, err error) {
	delete(calls.failures, id)
	switch {
	case err == nil:
	case len(calls.failures) >= failedRecordsMax:
		calls.hasOverflowed = true
	default:
		if calls.failures == nil {
			calls.failures = map[string]string{}
		}
		calls.failures[id] = fmt.Sprintf("%.*s", failureCharsMax, err.Error())
	}
}

// describeFailure returns "" if no failure lasts.
func (calls *changeCalls[T]) describeFailure() string {
	if calls.hasOverflowed {
		return fmt.Sprintf("onChange has failed for over %d records", failedRecordsMax)
	}
	if len(calls.failures) == 0 {
		return ""
	}
	first := ""
	for id := range calls.failures {
		if first == "" || id < first {
			first = id
		}
	}
	text := first + ": " + calls.failures[first]
	if count := len(calls.failures); count > 1 {
		return fmt.Sprintf("%d records, such as %s", count, text)
	}
	return text
}
