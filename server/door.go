package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/balsa-raft/balsa/internal/endpoint"
	"github.com/balsa-raft/balsa/transport"
)

// door is an address at which clients come in.
type door struct {
	net.Listener
	secure *tls.Config // nil: there is no TLS here
	clear  bool        // connections without TLS may come in all the same
}

// urls are where clients come to this door.
func (d door) urls() (all []string) {
	scheme := map[string]string{"tcp": "http", "unix": "unix"}[d.Addr().Network()]
	if d.secure != nil {
		all = append(all, scheme+"s://"+d.Addr().String())
	}
	if d.secure == nil || d.clear {
		all = append(all, scheme+"://"+d.Addr().String())
	}
	return all
}

// http returns the listener for a server of HTTP/1 alone.
func (d door) http(strangers *strangers) net.Listener {
	if d.secure != nil {
		d.secure = withProtocols(d.secure, "http/1.1")
	}
	sn := newSniffer(d, strangers)
	sn.start(func() { sn.serve() })
	sn.start(func() { hangUp(sn.grpc) })
	return onlyHTTP{sn}
}

// onlyHTTP is the listener for those connections of a sniffer that speak HTTP/1.
type onlyHTTP struct{ *sniffer }

func (l onlyHTTP) Accept() (net.Conn, error) { return l.sniffer.http.Accept() }
func (l onlyHTTP) Addr() net.Addr            { return l.door.Addr() }

// doors are all those of a server, by what is answered there.
type doors struct {
	clients    []door // gRPC and HTTP/1
	clientHTTP []door // HTTP/1
	probes     []door // HTTP/1 without calls
}

func (c Config) openDoors() (ds doors, err error) {
	for _, group := range []struct {
		to        *[]door
		addresses []string
	}{{&ds.clients, c.ListenClients}, {&ds.clientHTTP, c.ListenClientHTTP}, {&ds.probes, c.ListenHTTP}} {
		if *group.to, err = listen(group.addresses, c.ClientTLS); err != nil {
			ds.close()
			return doors{}, err
		}
	}
	return ds, nil
}

// CanListen returns an error if the server could not answer at the addresses for clients, because another program does,
// for example.
func (c Config) CanListen() error {
	ds, err := c.openDoors()
	ds.close()
	return err
}

func (ds doors) close() { closeAll(slices.Concat(ds.clients, ds.clientHTTP, ds.probes)) }

// listen opens a door at each address. If an address is named with and without TLS, its door takes both.
func listen(addresses []string, secure *tls.Config) (all []door, err error) {
	at := map[endpoint.Endpoint]int{}
	for _, address := range addresses {
		p, err := endpoint.ParseListen(address)
		if err == nil && p.Secure && secure == nil {
			err = fmt.Errorf("%s needs a certificate, and Config.ClientTLS has none", address)
		}
		i, isOpen := at[endpoint.Endpoint{Network: p.Network, Address: p.Address, Secure: !p.Secure}]
		isOpen = isOpen && !transport.AnyPort(p.Address) // the system chooses a port for each
		if err == nil && !isOpen {
			var l net.Listener
			if l, err = transport.ListenAt(p.Network, p.Address); err == nil {
				all, i = append(all, door{Listener: l}), len(all)
				at[p] = i
			}
		}
		if err != nil {
			closeAll(all)
			return nil, fmt.Errorf("server: cannot listen for clients: %w", err)
		}
		if p.Secure {
			all[i].secure, all[i].clear = withProtocols(secure, "h2", "http/1.1"), isOpen
		} else {
			all[i].clear = true
		}
	}
	return all, nil
}

func closeAll(all []door) {
	for _, d := range all {
		d.Close()
	}
}

// tlsHandshakeByte begins each connection with TLS.
const tlsHandshakeByte = 0x16

// greet makes the handshake of TLS with a new connection, if the door has TLS.
func (d door) greet(c net.Conn) (net.Conn, error) {
	if d.secure == nil {
		return c, nil
	}
	begun := &begunConn{Conn: c, seen: make([]byte, 1)}
	if _, err := io.ReadFull(c, begun.seen); err != nil {
		return nil, io.EOF // it has said nothing, and there is nothing to say about it
	}
	if begun.seen[0] != tlsHandshakeByte {
		if d.clear {
			return begun, nil
		}
		io.WriteString(c, needsTLS)
		linger(c)
		return nil, errNoTLS
	}
	handshake := &handshakeConn{begunConn: begun, counted: clientConnAt(c.RemoteAddr())}
	handshake.counted.charge(tlsConnBytes)
	secure := tls.Server(handshake, d.secure)
	if err := secure.Handshake(); err != nil {
		linger(c)
		return nil, err
	}
	handshake.counted = nil
	return secure, nil
}

// handshakeConn is the connection below TLS.
type handshakeConn struct {
	*begunConn
	counted    *clientConn // until the handshake has ended
	offersHTTP bool        // the client has offered http/1.1
}

// Read charges what the client sends during the handshake. TLS buffers messages of up to 256 KiB, and keeps the buffer.
func (c *handshakeConn) Read(b []byte) (int, error) {
	n, err := c.begunConn.Read(b)
	c.counted.charge(3 * int64(n))
	return n, err
}

// withProtocols returns c with the ALPN protocols, the preferred one first. It notes what each client offers.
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

// tlsOf returns what TLS says of a connection that a sniffer has let in, or nil if it has no TLS.
func tlsOf(c net.Conn) *tls.ConnectionState {
	if sniffed, ok := c.(*sniffedConn); ok {
		return sniffed.tls
	}
	return nil
}
