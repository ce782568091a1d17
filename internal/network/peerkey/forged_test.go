package peerkey

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// TestSignatureCoversThePin: a change of any field, or of its context, voids it.
func TestSignatureCoversThePin(t *testing.T) {
	signer, holder, other := NewSecret(Seed{1}), NewSecret(Seed{2}), NewSecret(Seed{3})
	pin := signer.Sign(7, 2, holder.Key, 0x15)
	if read := PinOf(pin.String()); read != pin || !read.IsSigned() || !read.IsSignedBy(signer.Key, 7, 2) {
		t.Fatalf("%s is read back as %+v", pin, read)
	}
	for name, isSigned := range map[string]bool{
		"another signer":  pin.IsSignedBy(other.Key, 7, 2),
		"its holder":      pin.IsSignedBy(holder.Key, 7, 2),
		"no signer":       pin.IsSignedBy("", 7, 2),
		"another cluster": pin.IsSignedBy(signer.Key, 8, 2),
		"another member":  pin.IsSignedBy(signer.Key, 7, 3),
		"another key":     Pin{other.Key, pin.Base, pin.signature}.IsSignedBy(signer.Key, 7, 2),
		"a later base":    Pin{pin.Key, pin.Base + 1, pin.signature}.IsSignedBy(signer.Key, 7, 2),
		"no signature":    Pin{pin.Key, pin.Base, ""}.IsSignedBy(signer.Key, 7, 2),
		"trailing text":   Pin{pin.Key, pin.Base, pin.signature + "!"}.IsSignedBy(signer.Key, 7, 2),
	} {
		if isSigned {
			t.Errorf("%s: the signature is valid", name)
		}
	}
}

// TestOneSpelling: keys and pins are compared as text.
func TestOneSpelling(t *testing.T) {
	key := string(NewSecret(Seed{}).Key)
	if Parse(key) != Key(key) || PinOf(key) != (Pin{Key: Key(key)}) || PinOf(key).IsSigned() {
		t.Errorf("%s is read as %+v", key, PinOf(key))
	}
	for _, text := range []string{
		"", "a name", strings.TrimPrefix(key, keyPrefix), keyPrefix + "AAAA", key + "AAAA", key + "\n",
		key[:len(key)-1] + "l", ".5.signature", key + ".", key + ".5", key + ".05.signature", key + ".x.signature",
	} {
		if Parse(text) != "" || PinOf(text) != (Pin{}) {
			t.Errorf("%q is the key %q, and the pin %+v", text, Parse(text), PinOf(text))
		}
	}
}

func TestNewSeedsDiffer(t *testing.T) {
	if a, b := NewSeed(), NewSeed(); a == b {
		t.Errorf("both are %x", a)
	}
}

// connected returns the ends of a connection that buffers, so that an alert does not block its sender.
func connected(t *testing.T) (dialed, accepted net.Conn) {
	host := memnet.New().Host("a")
	l, err := host.Listen(t.Context(), "tcp", "a:1")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if dialed, err = host.DialContext(t.Context(), "tcp", "a:1"); err == nil {
		accepted, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close(); accepted.Close() })
	return dialed, accepted
}

// TestKeyNeedsProof: neither side gets a key from a server that has no private half of it.
func TestKeyNeedsProof(t *testing.T) {
	own, member, stranger := NewSecret(Seed{1}), NewSecret(Seed{2}), NewSecret(Seed{3})
	curve, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, curve.Public(), curve)
	if err != nil {
		t.Fatal(err)
	}
	for name, forge := range map[string]func(*tls.Config){
		"a member's certificate": func(c *tls.Config) {
			c.Certificates = []tls.Certificate{
				{Certificate: member.config.Certificates[0].Certificate, PrivateKey: stranger.private},
			}
		},
		"another algorithm": func(c *tls.Config) {
			c.Certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: curve}}
		},
		"no certificate": func(c *tls.Config) { c.Certificates = nil },
		"TLS 1.2":        func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12 },
	} {
		forged := &Secret{config: stranger.config.Clone()}
		forge(forged.config)
		synctest.Test(t, func(t *testing.T) {
			dialed, accepted := connected(t)
			go forged.Exchange(dialed, wire.Hello{From: 2})
			wire.ReadHello(accepted)
			if conn, _, err := own.Challenge(accepted); err == nil || conn != accepted {
				t.Errorf("%s: the acceptor gets the key %q, and %v", name, KeyOf(conn), err)
			}

			dialed, accepted = connected(t)
			go func() {
				wire.ReadHello(accepted)
				conn, _, _ := forged.Challenge(accepted)
				conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{}))
			}()
			if conn, _, err := own.Exchange(dialed, wire.Hello{From: 1}); err == nil || conn != dialed {
				t.Errorf("%s: the dialer gets the key %q, and %v", name, KeyOf(conn), err)
			}
		})
	}
}

// TestOnlyTheSecondHelloCounts: anybody on the path can change the first.
func TestOnlyTheSecondHelloCounts(t *testing.T) {
	dialer, acceptor := NewSecret(Seed{1}), NewSecret(Seed{2})
	for _, hello := range [][]byte{wire.AppendHello(nil, wire.Hello{From: 5}), nil} {
		synctest.Test(t, func(t *testing.T) {
			dialed, accepted := connected(t)
			go func() {
				wire.ReadHelloReply(dialed)
				conn := tls.Client(dialed, dialer.config)
				conn.Write(hello)
				conn.CloseWrite()
			}()
			conn, h, err := acceptor.Challenge(accepted)
			if (err == nil) != (hello != nil) || err == nil && (h.From != 5 || KeyOf(conn) != dialer.Key) {
				t.Errorf("got %+v, %v", h, err)
			}
		})
	}
}

// TestExchangeWithoutKeys: the caller gets the verdict, and a connection without a key.
func TestExchangeWithoutKeys(t *testing.T) {
	for verdict, s := range map[wire.Verdict]*Secret{wire.Accepted: NewSecret(Seed{}), wire.ProveKey: nil} {
		synctest.Test(t, func(t *testing.T) {
			dialed, accepted := connected(t)
			accepted.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: verdict}))
			conn, a, err := s.Exchange(dialed, wire.Hello{From: 1, WantsKeys: true})
			if err != nil || a.Verdict != verdict || KeyOf(conn) != "" {
				t.Errorf("got %+v, %v", a, err)
			}
			dialed.Close()
			if _, _, err := s.Exchange(dialed, wire.Hello{From: 1}); err == nil || err == io.EOF {
				t.Errorf("on a closed connection: %v", err)
			}
		})
	}
}
