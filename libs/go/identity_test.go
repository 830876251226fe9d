package metad

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// tlsBroker is a nats-server with a self-signed certificate.
type tlsBroker struct {
	server           *exec.Cmd
	certificate, log string
	port, route      string
	websocketPort    string
}

func startTLSBroker(t *testing.T, host, certifiedName, route string) tlsBroker {
	folder := t.TempDir()
	write := func(name string, content []byte) string {
		must(t, os.WriteFile(filepath.Join(folder, name), content, 0o600))
		return filepath.Join(folder, name)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	template.Subject.Organization = []string{host}
	if ip := net.ParseIP(certifiedName); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{certifiedName}
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	keyBytes, err := x509.MarshalECPrivateKey(key)
	must(t, err)
	keyFile := write("key.pem", pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyBytes}))
	b := tlsBroker{
		certificate: write("cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})),
		log:         filepath.Join(folder, "log"),
	}
	configuration := write("nats.conf", fmt.Appendf(nil, `listen: "%[1]s:-1"
		authorization { timeout: 120, user: router, password: secret }
		tls { cert_file: %[2]q, key_file: %[3]q, timeout: 120 }
		websocket { listen: "%[1]s:-1", handshake_timeout: "120s", tls { cert_file: %[2]q, key_file: %[3]q } }
		cluster { name: brokers, listen: "127.0.0.1:-1", routes: [%[4]s] }`, host, b.certificate, keyFile, route))
	b.server = exec.Command("nats-server", "-c", configuration, "-DV", "-l", b.log, "--ports_file_dir", folder)
	must(t, b.server.Start())
	t.Cleanup(func() {
		b.server.Process.Kill()
		b.server.Wait()
	})
	eventually(t, "the broker listens", func() bool {
		var ports struct{ Nats, Cluster, Websocket []string }
		text, _ := os.ReadFile(filepath.Join(folder, fmt.Sprintf("nats-server_%d.ports", b.server.Process.Pid)))
		if json.Unmarshal(text, &ports) == nil {
			b.port, b.websocketPort, b.route = portOf(ports.Nats[0]), portOf(ports.Websocket[0]), `"`+ports.Cluster[0]+`"`
		}
		return b.port != ""
	})
	return b
}

// portOf returns the port of a URL, with its colon.
func portOf(url string) string { return url[strings.LastIndex(url, ":"):] }

func (b tlsBroker) count(text string) int {
	lines, _ := os.ReadFile(b.log)
	return bytes.Count(lines, []byte(text))
}

// These tests set the environment, so they do not run in parallel.
func TestCertificateOfAnAnnouncedBroker(t *testing.T) {
	// With ws://, it is the option RootCAs, after ConnectOptions, that turns TLS on.
	for _, scheme := range []string{"tls", "wss", "ws"} {
		t.Run(scheme, func(t *testing.T) { testCertificateOfAnAnnouncedBroker(t, scheme) })
	}
}

func testCertificateOfAnAnnouncedBroker(t *testing.T, scheme string) {
	for _, c := range []struct {
		certifiedName, strict string
		isAccepted            bool
	}{
		{"127.0.0.2", "", true},
		{"127.0.0.3", "off", false},
		{"localhost", "off", true},
		{"localhost", "", false},
	} {
		t.Run(c.certifiedName+" "+c.strict, func(t *testing.T) {
			t.Setenv("NATS_TLS_STRICT_HOST", c.strict)
			first := startTLSBroker(t, "127.0.0.1", "localhost", "")
			second := startTLSBroker(t, "127.0.0.2", c.certifiedName, first.route)
			port := first.websocketPort
			if scheme == "tls" {
				port = first.port
			}
			conn, err := nats.Connect(scheme+"://router:secret@localhost"+port, ConnectOptions(),
				nats.RootCAs(first.certificate, second.certificate), nats.Timeout(patience))
			must(t, err)
			defer conn.Close()
			_, err = New(conn, "prod")
			must(t, err)
			eventually(t, "the second broker is announced", func() bool {
				return strings.Contains(fmt.Sprint(conn.DiscoveredServers()), "127.0.0.2")
			})

			must(t, first.server.Process.Kill())
			isLoggedIn := func() bool { return second.count(`"user":"router"`) > 0 }
			eventually(t, "it logs in or keeps failing", func() bool {
				return isLoggedIn() || second.count("TLS handshake error") >= 5
			})
			equal(t, isLoggedIn(), c.isAccepted)
		})
	}
}

func TestCertificateIsCheckedWhateverTheOptions(t *testing.T) {
	quickly := func(o *nats.Options) error {
		o.ReconnectWait, o.ReconnectJitterTLS, o.MaxReconnect = time.Millisecond, 0, -1
		return nil
	}
	for name, option := range map[string]nats.Option{"a later tls.Config": ConnectOptions(), "no ConnectOptions": quickly} {
		t.Run(name, func(t *testing.T) {
			first := startTLSBroker(t, "127.0.0.1", "localhost", "")
			second := startTLSBroker(t, "127.0.0.2", "localhost", first.route)
			conn, err := Connect("tls://router:secret@localhost"+first.port, option, nats.Secure(&tls.Config{}),
				nats.RootCAs(first.certificate, second.certificate), nats.Timeout(patience))
			must(t, err)
			defer conn.Close()
			_, err = New(conn, "prod")
			must(t, err)
			eventually(t, "the second broker is announced", func() bool {
				return strings.Contains(fmt.Sprint(conn.DiscoveredServers()), "127.0.0.2")
			})
			must(t, first.server.Process.Kill())
			isLoggedIn := func() bool { return second.count(`"user":"router"`) > 0 }
			eventually(t, "it logs in or keeps failing", func() bool {
				return isLoggedIn() || second.count("TLS handshake error") >= 5
			})
			equal(t, isLoggedIn(), false)
		})
	}
}

func TestCertificateOfAConfiguredBrokerMustHaveItsName(t *testing.T) {
	b := startTLSBroker(t, "127.0.0.1", "127.0.0.1", "")
	conn, err := nats.Connect("tls://router:secret@localhost"+b.port, ConnectOptions(),
		nats.RootCAs(b.certificate), nats.RetryOnFailedConnect(true))
	must(t, err)
	defer conn.Close()
	_, err = New(conn, "prod")
	must(t, err)
	eventually(t, "it keeps failing", func() bool {
		return conn.IsConnected() || b.count("TLS handshake error") >= 4
	})
	equal(t, conn.IsConnected(), false)
}

func TestStrictHostMustBeOnOrOff(t *testing.T) {
	t.Setenv("NATS_TLS_STRICT_HOST", "yes")
	is(t, ConnectOptions()(&nats.Options{}), ErrInvalidArgument)
}
