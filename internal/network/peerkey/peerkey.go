// Package peerkey lets members without peer certificates prove who they are (ADR 47). Each data directory has an
// Ed25519 key, and the cluster's configuration pins the public half. Either side of a connection can ask for the proof:
//
//	dialer                                acceptor
//	hello, perhaps with WantsKeys  ---->
//	                               <----  ProveKey
//	TLS 1.3 handshake              <--->  each side signs with its key
//	hello                          ---->  this and all that follows is encrypted
//	                               <----  response
//
// The first hello is plaintext, so that a server which only waits for its start still learns who dials it.
package peerkey

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"net"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// Key is a public key as text. The zero Key is none.
type Key string

// Metadata is a gRPC metadata key. In a MemberUpdate request without peer URLs, it has the member's new Key.
const Metadata = "balsa-peer-key"

const keyPrefix = "ed25519:"

var encoding = base64.RawURLEncoding

func keyOf(public ed25519.PublicKey) Key { return Key(keyPrefix + encoding.EncodeToString(public)) }

// public returns nil unless k is a result of keyOf.
func (k Key) public() ed25519.PublicKey {
	public, _ := encoding.DecodeString(strings.TrimPrefix(string(k), keyPrefix))
	if len(public) != ed25519.PublicKeySize || keyOf(public) != k {
		return nil
	}
	return public
}

// Parse returns the zero Key unless text is a Key.
func Parse(text string) Key {
	if Key(text).public() == nil {
		return ""
	}
	return Key(text)
}

// Seed is a private key, as a data directory stores it.
type Seed = [ed25519.SeedSize]byte

// NewSeed returns a new private key.
func NewSeed() (seed Seed) {
	rand.Read(seed[:]) // it never fails
	return seed
}

// Secret is a private key, ready for handshakes.
type Secret struct {
	Key  Key
	Seed Seed

	private ed25519.PrivateKey
	config  *tls.Config
}

// NewSecret returns the secret with this seed.
func NewSecret(seed Seed) *Secret {
	private := ed25519.NewKeyFromSeed(seed[:])
	template := &x509.Certificate{SerialNumber: big.NewInt(1)} // only the public key is ever read
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	must.Be(err == nil, "an Ed25519 key signs a certificate: %v", err)
	key := keyOf(private.Public().(ed25519.PublicKey))
	return &Secret{Key: key, Seed: seed, private: private, config: &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		// There is no CA. The handshake shows that the other side has a key, and the caller compares Conn.Key.
		InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}}
}

// Conn is a connection whose other side has proved that it has a key.
type Conn struct {
	*tls.Conn
	Key Key
}

// Close closes the underlying connection at once. tls.Conn.Close may block on a peer that does not read.
func (c *Conn) Close() error { return c.NetConn().Close() }

// KeyOf returns the key that the other side of a connection has proved, if any.
func KeyOf(conn net.Conn) Key {
	if c, ok := conn.(*Conn); ok {
		return c.Key
	}
	return ""
}

func handshake(c *tls.Conn) (*Conn, error) {
	if err := c.Handshake(); err != nil {
		return nil, fmt.Errorf("it has not proved a peer key: %w", err)
	}
	public, ok := c.ConnectionState().PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("its peer key is not an Ed25519 key")
	}
	return &Conn{c, keyOf(public)}, nil
}

// Exchange is the dialer's side. It sends a hello, and returns the response and the connection to use from then on,
// which is conn after an error. Without a secret, ProveKey is a rejection like any other.
func (s *Secret) Exchange(conn net.Conn, h wire.Hello) (net.Conn, wire.HelloReply, error) {
	a, err := send(conn, h)
	if err != nil || a.Verdict != wire.ProveKey || s == nil {
		return conn, a, err
	}
	proved, err := handshake(tls.Client(conn, s.config))
	if err != nil {
		return conn, wire.HelloReply{}, err
	}
	a, err = send(proved, h)
	return proved, a, err
}

func send(conn net.Conn, h wire.Hello) (wire.HelloReply, error) {
	if _, err := conn.Write(wire.AppendHello(nil, h)); err != nil {
		return wire.HelloReply{}, err
	}
	return wire.ReadHelloReply(conn)
}

// Challenge is the acceptor's side. It responds to a hello, and returns the hello that the dialer sends under its key.
// The connection is conn after an error.
func (s *Secret) Challenge(conn net.Conn) (net.Conn, wire.Hello, error) {
	if _, err := conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: wire.ProveKey})); err != nil {
		return conn, wire.Hello{}, err
	}
	proved, err := handshake(tls.Server(conn, s.config))
	if err != nil {
		return conn, wire.Hello{}, err
	}
	h, err := wire.ReadHello(proved)
	return proved, h, err
}
