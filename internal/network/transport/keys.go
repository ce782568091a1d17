package transport

import (
	"context"
	"errors"
	"net"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Servers whose clients must authenticate require a peer key on each connection that has no verified certificate: see
// package peerkey. A key is checked ahead of Config.Admit, which acts on what the peer claims. Config.Vet also sees
// other servers, and has Meeting.IsMember.

func (c *Config) secret() *peerkey.Secret {
	if keys := c.Keys; keys != nil {
		return keys.Secret()
	}
	return nil
}

// withoutKeys returns the connection on which the keys were proved, or conn itself.
func withoutKeys(conn net.Conn) net.Conn {
	if c, ok := conn.(*peerkey.Conn); ok {
		return c.NetConn()
	}
	return conn
}

// isCertified reports whether the other side of conn has a certificate from a trusted CA.
func (t *Transport) isCertified(conn net.Conn) bool {
	return isSecure(conn) && !t.config.TLS.Unverified
}

// needsKey reports whether the other side of conn must have a member's key.
func (t *Transport) needsKey(conn net.Conn) bool {
	keys := t.config.Keys
	return keys != nil && !t.isCertified(conn) && keys.IsRequired()
}

// exchange sends a hello or a query, and returns the response and the connection to use from then on. The caller must
// call verifyKey before it relies on a response. A rejection needs no proof: it says only that the dial has failed.
func (t *Transport) exchange(conn net.Conn, h wire.Hello) (net.Conn, wire.HelloReply, error) {
	h.WantsKeys = t.needsKey(conn)
	conn, a, err := t.config.secret().Exchange(conn, h)
	if key := peerkey.KeyOf(conn); key != "" && !h.WantsKeys { // nobody dials a member that was removed
		t.config.Keys.ObserveDemand(h.To, key)
	}
	return conn, a, err
}

// challenge has the sender of h prove its key, if either side wants that. It returns what to use in place of its
// arguments. Queries that only read need no key: a new server depends on them, and they reveal what /members does.
func (t *Transport) challenge(conn net.Conn, h wire.Hello) (net.Conn, wire.Hello, error) {
	isOpen := h.Question() && !peerquery.ChangesMembers(h.Address)
	isWanted := h.WantsKeys || !isOpen && t.needsKey(conn)
	if !isWanted || t.config.Keys == nil {
		return conn, h, nil
	}
	conn, h, err := t.config.secret().Challenge(conn)
	if err == nil && h.WantsKeys && !h.Question() {
		t.config.Keys.ObserveDemand(h.From, peerkey.KeyOf(conn))
	}
	return conn, h, err
}

// verifyKey returns nil if conn needs no key, or has that of the member. It may query other members.
func (t *Transport) verifyKey(ctx context.Context, conn net.Conn, claim peerkey.Claim) error {
	if !t.needsKey(conn) {
		return nil
	}
	claim.Key = peerkey.KeyOf(conn)
	return keyRejection(t.config.Keys.Verify(ctx, claim))
}

// dialedAt returns the claim of the server that has accepted a connection.
func dialedAt(address string, member raft.NodeID) peerkey.Claim {
	return peerkey.Claim{Member: member, Address: address, IsDialed: true}
}

func (t *Transport) verifiesResponses() bool {
	keys := t.config.Keys
	return keys != nil && keys.VerifiesResponses()
}

// checkKey is verifyKey without queries.
func (t *Transport) checkKey(conn net.Conn, member raft.NodeID) error {
	if !t.needsKey(conn) {
		return nil
	}
	return keyRejection(t.config.Keys.Check(member, peerkey.KeyOf(conn)))
}

// keyRejection gives an error the meaning that verdictOf expects. A member that is rejected for its data directory
// stops or replaces that, which must not happen to one whose key is only not known yet.
func keyRejection(err error) error {
	if err == nil || errors.Is(err, peerkey.ErrOtherKey) {
		return err
	}
	return unknownKeyError{err}
}

// unknownKeyError wraps ErrUnknownSender, and keeps its text.
type unknownKeyError struct{ error }

func (e unknownKeyError) Unwrap() []error { return []error{e.error, ErrUnknownSender} }
