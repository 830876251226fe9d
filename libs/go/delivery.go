package metad

import (
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
)

const (
	// mappedPrefix begins a reply subject that the broker maps to another account.
	mappedPrefix = "_R_."
	// silentWatchesMax is the number of consecutive watches without any message after which the
	// broker, and not a stalled node, is taken for the cause.
	silentWatchesMax = 3
	// A node pauses a watch while this many messages or bytes are not acknowledged.
	windowMessagesMax = 256
	windowBytesMax    = 256 * 1024
)

// The broker reports no denial if it has no route between two accounts.
var (
	errNoRouteToNode  = noRouteError("a watch's acknowledgements to its node")
	errNoRouteToInbox = noRouteError("a watch's messages to its inbox")
)

func noRouteError(what string) error {
	return fmt.Errorf("%w: the broker does not deliver %s; if the client is in another NATS account, that account "+
		"must export its inboxes as a service to the nodes' account, and not import them as a stream", ErrPermissionDenied, what)
}

// ackCounter sends the acknowledgements of one watch, and counts those that the broker cannot deliver.
type ackCounter struct{ sent, sentAtHeartbeat, undelivered int }

// send names the watch's inbox as the reply subject, where the broker reports "no responders". A
// mapped subject has a route, and the broker would keep another mapping for the reply.
func (a *ackCounter) send(msg *nats.Msg, inbox string) error {
	a.sent++
	if strings.HasPrefix(msg.Reply, mappedPrefix) {
		return msg.Respond(nil)
	}
	return msg.RespondMsg(&nats.Msg{Reply: inbox})
}

// recordHeartbeat reports whether the acknowledgements lack a route, or returns previous if that is
// not known yet. A node that has died or a link that was interrupted loses acknowledgements too, so
// the losses count only if a heartbeat follows and no acknowledgement has been delivered.
func (a *ackCounter) recordHeartbeat(previous bool) bool {
	hasDelivered := a.undelivered < a.sentAtHeartbeat
	a.sentAtHeartbeat = a.sent
	return !hasDelivered && (previous || a.sent > 0 && a.undelivered == a.sent)
}
