// Package certwatch lets package certs close the open TLS connections whose certificates it would no longer accept.
//
// The owner of a connection knows only a tls.Config, which may have been cloned or wrapped, and the callbacks of that
// configuration do not know the tls.Conn. The context of the handshake connects the two.
package certwatch

import (
	"context"
	"crypto/tls"
)

// Expiry says what happens to an open connection when the certificate of its other end expires.
type Expiry bool

const (
	// CloseExpired is for clients.
	CloseExpired Expiry = true
	// KeepExpired is for members. Their certificates usually expire together, which would stop the whole cluster.
	KeepExpired Expiry = false
)

// Watcher watches an established connection until stop is called.
type Watcher func(conn *tls.Conn, e Expiry) (stop func())

type watcherKey struct{}

// Handshake runs the handshake of conn. If its configuration comes from package certs, the underlying connection is
// closed once the other end's certificate is no longer accepted. Call stop when the connection is closed. It is never
// nil, and may be called more than once.
func Handshake(ctx context.Context, conn *tls.Conn, e Expiry) (stop func(), err error) {
	var watch Watcher
	if err := conn.HandshakeContext(context.WithValue(ctx, watcherKey{}, &watch)); err != nil || watch == nil {
		return func() {}, err
	}
	return watch(conn, e), nil
}

// Offer sets the watcher of the connection whose handshake has this context. It does nothing unless Handshake runs it.
func Offer(handshake context.Context, w Watcher) {
	if handshake == nil { // a caller other than crypto/tls has built the callback's argument
		return
	}
	if watch, ok := handshake.Value(watcherKey{}).(*Watcher); ok {
		*watch = w
	}
}
