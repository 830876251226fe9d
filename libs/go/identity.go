package metad

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

// identityCheck corrects how nats.go checks the certificate of an announced broker. After a connection
// to a host name, nats.go expects that name from every announced IP address. It therefore refuses a
// certificate for the broker's own address, and accepts one for localhost anywhere.
//
// crypto/tls verifies one name per handshake, so the attempts alternate between the name and the
// address. This leaves the verification, with the program's authorities, to crypto/tls.
type identityCheck struct {
	isStrict bool

	mu sync.Mutex
	// config is nil as long as the connection is a WebSocket without TLS.
	config *tls.Config
	conn   *nats.Conn
	// announced and failures are keyed by host and port.
	announced map[string]bool
	failures  map[string]int
	// address is the host and port of the current attempt.
	address string
	// serverName is the value that this check has last put into config.
	serverName string
}

// installIdentityCheck adds the check to the options of a connection that may use TLS.
func installIdentityCheck(o *nats.Options) (*identityCheck, error) {
	strict := os.Getenv("NATS_TLS_STRICT_HOST")
	if strict != "" && strict != "on" && strict != "off" {
		return nil, fmt.Errorf("%w: NATS_TLS_STRICT_HOST must be on or off", ErrInvalidArgument)
	}
	check := &identityCheck{isStrict: strict != "off", failures: map[string]int{}}
	// nats.go uses TLS for a WebSocket whenever the options have a TLS configuration, even with ws://.
	if !isPlainWebsocket(o) {
		check.install(o)
	}
	return check, nil
}

// isPlainWebsocket is true if the options have a ws:// URL, and neither they nor another URL ask for TLS.
func isPlainWebsocket(o *nats.Options) bool {
	schemes := map[string]bool{}
	for _, server := range append([]string{o.Url}, o.Servers...) {
		scheme, _, hasScheme := strings.Cut(strings.ToLower(server), "://")
		if hasScheme {
			schemes[scheme] = true
		}
	}
	return schemes["ws"] && !schemes["wss"] && !asksForTLS(o)
}

func asksForTLS(o *nats.Options) bool { return o.Secure || o.TLSConfig != nil }

// install replaces the TLS configuration with a copy that runs this check. Later options can extend the copy.
func (c *identityCheck) install(o *nats.Options) {
	config := o.TLSConfig.Clone()
	if config == nil {
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	programCheck := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if programCheck != nil {
			if err := programCheck(state); err != nil {
				return err
			}
		}
		return c.verify(state)
	}
	o.TLSConfig, c.config = config, config
}

// follow names the connection that knows the announced brokers.
func (c *identityCheck) follow(conn *nats.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conn = conn
}

// beginHandshake chooses the name that the broker at address must have in its certificate.
func (c *identityCheck) beginHandshake(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.address = address
	if c.conn != nil && asksForTLS(&c.conn.Opts) && (c.config == nil || c.config != c.conn.Opts.TLSConfig) {
		// A later option has turned on TLS for ws://, or has replaced the configuration. nats.go holds
		// the connection's lock while it dials.
		c.install(&c.conn.Opts)
	}
	if c.conn == nil || c.config == nil || c.config.ServerName != c.serverName {
		return // No client uses the connection yet, it has no TLS, or the program has chosen the name.
	}
	name := ""
	if c.announced[address] && c.failures[address]%2 == 1 {
		name, _, _ = net.SplitHostPort(address)
	}
	if name != c.serverName {
		c.config.ServerName, c.serverName = name, name
	}
	c.failures[address]++ // verify takes this back.
	// nats.go holds the connection's lock during an attempt, so the list is ready only for the next one.
	go c.readAnnounced(c.conn)
}

func (c *identityCheck) readAnnounced(conn *nats.Conn) {
	announced := map[string]bool{}
	for _, server := range conn.DiscoveredServers() {
		if parsed, err := url.Parse(server); err == nil {
			announced[parsed.Host] = true
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.announced = announced
	for address := range c.failures {
		if !announced[address] {
			delete(c.failures, address)
		}
	}
}

// verify runs after crypto/tls has accepted the certificate, and before nats.go sends the credentials.
func (c *identityCheck) verify(state tls.ConnectionState) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	host, _, _ := net.SplitHostPort(c.address)
	if c.isStrict && state.ServerName == "localhost" && isOtherAddress(host) && state.PeerCertificates[0].VerifyHostname(host) != nil {
		return fmt.Errorf("metad: the broker at %s has a certificate for localhost and not for its own address, so it is refused; "+
			"replace the certificate, or set NATS_TLS_STRICT_HOST=off to accept it", host)
	}
	if c.failures[c.address] > 0 {
		c.failures[c.address]--
	}
	return nil
}

// isOtherAddress is true for every IP address but 127.0.0.1 and ::1.
func isOtherAddress(host string) bool {
	ip := net.ParseIP(host)
	return ip != nil && !ip.Equal(net.IPv4(127, 0, 0, 1)) && !ip.Equal(net.IPv6loopback)
}
