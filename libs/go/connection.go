package metad

import (
	"errors"
	"fmt"
	"io"
	"net"
	neturl "net/url"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
)

// These values are those of the Node client.
const (
	brokerPingInterval = time.Second
	brokerPingsMax     = 3
	reconnectWait      = 250 * time.Millisecond
)

// Connect is like nats.Connect, but repeats a rejected login once, because a reload of nats-server 2.9
// rejects every client that is just logging in. Pass [ConnectOptions] to it. Connect checks the
// brokers' certificates as that option does, even without it.
func Connect(url string, options ...nats.Option) (*nats.Conn, error) {
	options = append(options[:len(options):len(options)], checkIdentity)
	conn, err := nats.Connect(url, options...)
	if err != nil && mayBeRejectedLogin(err) {
		conn, err = nats.Connect(url, options...)
	}
	// The error of a malformed URL quotes that URL with its password, and its cause may quote a part of both.
	if malformed := (*neturl.Error)(nil); errors.As(err, &malformed) {
		return nil, fmt.Errorf("%w: a broker's URL is malformed; percent-encode the special characters of its password", ErrInvalidArgument)
	}
	return conn, err
}

// mayBeRejectedLogin includes a closed socket, which the client may notice before it reads the rejection.
func mayBeRejectedLogin(err error) bool {
	return strings.Contains(strings.ToLower(err.Error()), nats.AUTHORIZATION_ERR) ||
		errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

// ConnectOptions returns the options that a service should pass to [Connect]. Options that follow
// it in that call override its settings.
//
// The connection leaves a frozen or unreachable broker after about 4 s, where the defaults of nats.go
// take minutes. It reconnects without a limit, even after a rejected login, because a cache stops when
// its connection is closed.
//
// An announced broker may have a certificate for its own address. A certificate for localhost at another
// address is refused, unless NATS_TLS_STRICT_HOST is off.
//
// A ws:// URL connects without TLS, unless an option such as nats.Secure asks for it. If you apply this
// option to a nats.Options yourself, set the URLs first.
func ConnectOptions() nats.Option {
	return func(o *nats.Options) error {
		o.PingInterval, o.MaxPingsOut = brokerPingInterval, brokerPingsMax
		o.MaxReconnect, o.IgnoreAuthErrorAbort = -1, true
		o.ReconnectWait, o.ReconnectJitter, o.ReconnectJitterTLS = reconnectWait, reconnectWait, reconnectWait
		// A write to a full socket holds the connection's lock, and thereby stops the pings.
		o.FlusherTimeout = (brokerPingsMax + 1) * brokerPingInterval
		return checkIdentity(o)
	}
}

// checkIdentity is an option that installs a brokerDialer, unless the options have one.
func checkIdentity(o *nats.Options) error {
	if _, isInstalled := o.CustomDialer.(brokerDialer); isInstalled {
		return nil
	}
	identity, err := installIdentityCheck(o)
	if err == nil {
		o.CustomDialer = brokerDialer{o, o.CustomDialer, identity}
	}
	return err
}

// brokerDialer dials as the program's options say, and returns a brokerSocket.
type brokerDialer struct {
	options  *nats.Options
	custom   nats.CustomDialer
	identity *identityCheck
}

func (d brokerDialer) Dial(network, address string) (net.Conn, error) {
	var dialer nats.CustomDialer = &net.Dialer{Timeout: d.options.Timeout}
	if d.custom != nil {
		dialer = d.custom
	} else if d.options.Dialer != nil {
		dialer = d.options.Dialer
	}
	conn, err := dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	d.identity.beginHandshake(address)
	return brokerSocket{conn}, nil
}

// brokerSocket closes after a failed write, which makes nats.go reconnect. Otherwise nats.go would
// keep the socket, on which it has sent half a message, and each later write would wait again.
type brokerSocket struct{ net.Conn }

func (s brokerSocket) Write(data []byte) (int, error) {
	count, err := s.Conn.Write(data)
	if err != nil {
		s.Close()
	}
	return count, err
}
