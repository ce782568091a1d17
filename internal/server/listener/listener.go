// Package listener accepts client connections. It does the TLS handshake, routes each connection to gRPC or net/http,
// bounds all connections by file descriptors and memory, and applies the CORS and host policy.
package listener

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/certwatch"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// Listener is a client listener, with or without TLS.
type Listener struct {
	net.Listener
	TLS       *tls.Config // nil without TLS
	plaintext bool        // plaintext connections are accepted even with TLS
	// DropsGRPC closes the connections of gRPC clients, and of the idle HTTP/2 clients that look like them.
	DropsGRPC bool
}

// URLs returns the URLs at which clients reach this listener.
func (d Listener) URLs() (all []string) {
	scheme := map[string]string{"tcp": "http", "unix": "unix"}[d.Addr().Network()]
	if d.TLS != nil {
		all = append(all, scheme+"s://"+d.Addr().String())
	}
	if d.TLS == nil || d.plaintext {
		all = append(all, scheme+"://"+d.Addr().String())
	}
	return all
}

// HTTP returns a listener for a port without gRPC.
func (d Listener) HTTP(rejections *Rejections) net.Listener {
	if d.TLS != nil {
		d.TLS = withProtocols(d.TLS, "http/1.1", "h2")
	}
	sn := NewMux(d, rejections)
	sn.isHTTPOnly = true
	sn.GRPC.Close()
	sn.start(func() { sn.Serve() })
	return onlyHTTP{sn}
}

// onlyHTTP accepts the HTTP connections of a Mux.
type onlyHTTP struct{ *Mux }

func (l onlyHTTP) Accept() (net.Conn, error) { return l.Mux.HTTP.Accept() }
func (l onlyHTTP) Addr() net.Addr            { return l.Listener.Addr() }

// Set is all listeners of a server, grouped by protocol.
type Set struct {
	Clients    []Listener // gRPC and HTTP
	ClientHTTP []Listener // HTTP
	Probes     []Listener // HTTP without the API
}

func (ds Set) Close() { closeAll(slices.Concat(ds.Clients, ds.ClientHTTP, ds.Probes)) }

// ListenFunc is the type of net.Listen.
type ListenFunc = func(network, address string) (net.Listener, error)

// Listen listens on each address. An address that is given both with and without TLS gets one listener for both.
func Listen(listen ListenFunc, addresses []string, secure *tls.Config) (all []Listener, err error) {
	at := map[endpoint.Endpoint]int{}
	for _, address := range addresses {
		p, err := endpoint.ParseListen(address)
		if err == nil && p.Secure && secure == nil {
			err = fmt.Errorf("%s needs a certificate, and there is none: set --cert-file and --key-file", address)
		}
		i, isOpen := at[endpoint.Endpoint{Network: p.Network, Address: p.Address, Secure: !p.Secure}]
		isOpen = isOpen && !transport.AnyPort(p.Address) // the system chooses a port for each
		if err == nil && !isOpen {
			var l net.Listener
			if l, err = listen(p.Network, p.Address); err == nil {
				all, i = append(all, Listener{Listener: l}), len(all)
				at[p] = i
			}
		}
		if err != nil {
			closeAll(all)
			return nil, fmt.Errorf("server: cannot listen for clients: %w", err)
		}
		if p.Secure {
			all[i].TLS, all[i].plaintext = withProtocols(secure, "h2", "http/1.1"), isOpen
		} else {
			all[i].plaintext = true
		}
	}
	return all, nil
}

func closeAll(all []Listener) {
	for _, d := range all {
		d.Close()
	}
}

// tlsHandshakeByte is the first byte of every TLS connection.
const tlsHandshakeByte = 0x16

// handshake does the TLS handshake of a new connection, if the listener has TLS.
func (d Listener) handshake(c net.Conn) (net.Conn, error) {
	if d.TLS == nil {
		return c, nil
	}
	peeked := &replayConn{Conn: c, prefix: make([]byte, 1)}
	if _, err := io.ReadFull(c, peeked.prefix); err != nil {
		return nil, io.EOF // the client sent nothing, which is not worth logging
	}
	if peeked.prefix[0] != tlsHandshakeByte {
		if d.plaintext {
			return peeked, nil
		}
		io.WriteString(c, needsTLS)
		linger(c)
		return nil, errNoTLS
	}
	handshake := &handshakeConn{replayConn: peeked, counted: clientConnAt(c.RemoteAddr())}
	handshake.counted.charge(tlsConnBytes)
	secure := tls.Server(handshake, d.TLS)
	unwatch, err := certwatch.Handshake(context.Background(), secure, certwatch.CloseExpired)
	if err != nil {
		linger(c)
		return nil, err
	}
	handshake.counted = nil
	handshake.unwatch.Store(&unwatch)
	return secure, nil
}

// handshakeConn is the connection below TLS.
type handshakeConn struct {
	*replayConn
	counted    *clientConn            // until the handshake has ended
	offersHTTP bool                   // the client has offered http/1.1
	unwatch    atomic.Pointer[func()] // atomic, because the watcher may close the connection at once
}

// Close closes the connection, and stops watching its certificate.
func (c *handshakeConn) Close() error {
	if unwatch := c.unwatch.Load(); unwatch != nil {
		(*unwatch)()
	}
	return c.replayConn.Close()
}

// Read charges what the client sends during the handshake. TLS buffers messages of up to 256 KiB, and keeps the buffer.
func (c *handshakeConn) Read(b []byte) (int, error) {
	n, err := c.replayConn.Read(b)
	c.counted.charge(3 * int64(n))
	return n, err
}

// withProtocols returns c with the ALPN protocols, the preferred one first. It records each client's ALPN offer.
func withProtocols(c *tls.Config, protocols ...string) *tls.Config {
	c = c.Clone()
	c.NextProtos = protocols
	ask := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if below, ok := hello.Conn.(*handshakeConn); ok {
			below.offersHTTP = slices.Contains(hello.SupportedProtos, "http/1.1")
		}
		if ask == nil {
			return nil, nil
		}
		now, err := ask(hello)
		if now == nil || err != nil {
			return nil, err
		}
		now = now.Clone()
		now.NextProtos = protocols
		return now, nil
	}
	return c
}

// tlsOf returns the TLS state of a connection from a Mux, or nil without TLS.
func tlsOf(c net.Conn) *tls.ConnectionState {
	if sniffed, ok := c.(*sniffedConn); ok {
		return sniffed.tls
	}
	return nil
}
