package peerkey

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// tapped records what a dialer writes.
type tapped struct {
	net.Conn
	written *bytes.Buffer
}

func (c tapped) Write(b []byte) (int, error) {
	c.written.Write(b)
	return c.Conn.Write(b)
}

func TestExchange(t *testing.T) {
	dialer, acceptor := NewSecret(NewSeed()), NewSecret(NewSeed())
	dialed, accepted := net.Pipe()
	defer dialed.Close()
	seen := make(chan Key, 1)
	go func() {
		defer accepted.Close()
		wire.ReadHello(accepted)
		conn, _, _ := acceptor.Challenge(accepted)
		seen <- KeyOf(conn)
		conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{}))
		conn.Read(make([]byte, 64))
	}()
	tap := tapped{dialed, &bytes.Buffer{}}
	conn, a, err := dialer.Exchange(tap, wire.Hello{From: 1})
	if err != nil || a.Verdict != wire.Accepted || KeyOf(conn) != acceptor.Key || <-seen != dialer.Key {
		t.Fatalf("got %+v, %v, and the key %q", a, err, KeyOf(conn))
	}
	if _, err := conn.Write([]byte("a value")); err != nil || bytes.Contains(tap.written.Bytes(), []byte("a value")) {
		t.Errorf("the write is not encrypted: %v", err)
	}
}

// TestKeyOfASeed: a change would lock every member out of its cluster. OpenSSL computes the same key.
func TestKeyOfASeed(t *testing.T) {
	if got := NewSecret(Seed{}).Key; got != "ed25519:O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik" {
		t.Errorf("got %s", got)
	}
}

func FuzzPinOf(f *testing.F) {
	signer := NewSecret(Seed{})
	f.Add("ed25519:" + strings.Repeat("A", 42) + "B")
	f.Add(string(signer.Key) + "\n")
	f.Add(signer.Sign(1, 2, signer.Key, 3).String())
	f.Fuzz(func(t *testing.T, name string) {
		// A key goes into a query's address, and must have only one spelling.
		pin := PinOf(name)
		if pin != (Pin{}) && (pin.String() != name || len(pin.Key) != 51 || wire.CheckAddress(string(pin.Key)) != nil) {
			t.Errorf("%q is the pin %+v", name, pin)
		}
		if pin.IsSignedBy(pin.Key, 2, 2) && pin.Key == signer.Key {
			t.Errorf("%q is valid in another cluster", name)
		}
	})
}
