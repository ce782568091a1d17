// Package peerquery has the calls that servers make at a peer port, outside Raft. Peer is the calling side, and
// Responder the other.
//
// Describe says what a server is, and every server responds to it, also while it waits. To tell peers a new fact, add a
// field to lineage.Description. The other calls have arguments, and need a running member: methods.go lists them.
// call.go has the encoding, and release08.go translates for peers that run 0.8.0.
package peerquery

import (
	"context"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// Peer sends an encoded query to one address. Any server may respond there. After an error, its methods return zero.
type Peer func(form string) (wire.HelloReply, error)

// Transport is a transport.Transport, or its Config or TLS.
type Transport interface {
	Ask(ctx context.Context, address, form string) (wire.HelloReply, error)
}

// At returns the peer at an address.
func At(ctx context.Context, t Transport, address string) Peer {
	return func(form string) (wire.HelloReply, error) { return t.Ask(ctx, address, form) }
}

// Reply is the result of the queries at one address.
type Reply[T any] struct {
	Address string
	Value   T
	Err     error
}

// AskAll calls ask for all addresses concurrently. It returns the replies in the order of their arrival.
func AskAll[T any](addresses []string, ask func(address string) (T, error)) (all []Reply[T]) {
	replies := make(chan Reply[T], len(addresses))
	for _, address := range addresses {
		go func() {
			value, err := ask(address)
			replies <- Reply[T]{address, value, err}
		}()
	}
	for range addresses {
		all = append(all, <-replies)
	}
	return all
}

// ErrWaiting is the error of a call that needs a running member, at a server that has not started its member.
var ErrWaiting = errors.New("its member is not running: see its log")

// IsWaiting reports whether a call has failed for that reason. A server of 0.8.0 closes the connection instead, and so
// does a TCP proxy in front of a stopped server.
func IsWaiting(err error) bool { return errors.Is(err, ErrWaiting) || errors.Is(err, io.EOF) }

// Lookup is a member, according to the peer's configuration.
type Lookup = lineage.Lookup
