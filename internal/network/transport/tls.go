package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/certwatch"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
	"github.com/balsa-raft/balsa/raft"
)

// TLS secures all traffic between members. Package balsa documents the fields.
//
// Everything runs inside TLS: the hello, packets, peer streams, and the queries of servers that are not members yet.
// The acceptor sends one byte to confirm that it has accepted the dialer's certificate, because in TLS 1.3 the dialer's
// handshake completes before that check:
//
//	dialer                                acceptor
//	TLS handshake                  <--->   verifies the dialer's certificate last
//	                               <----  certified
//	hello or query                 ---->
type TLS struct {
	Accept, Dial *tls.Config
	OrClear      bool
	Unverified   bool
	VerifyMember func(member raft.NodeID, certificate *x509.Certificate) error
}

const (
	certified = 0x06
	// tlsProtocol is the ALPN protocol name. It makes the handshake fail for a gRPC connection that was meant for
	// another port, even if its certificates are from the same CA.
	tlsProtocol = "balsa-peer"
	// tlsHandshakeByte is the first byte of every TLS connection. A hello starts with a letter.
	tlsHandshakeByte = 0x16
)

// Check returns an error that names the field that would prevent all connections, or admit unauthenticated ones.
func (c *TLS) Check() error {
	switch {
	case c == nil:
		return nil
	case c.Accept == nil || c.Dial == nil:
		return errors.New("TLS needs both Accept and Dial; they can be the same")
	case len(c.Accept.Certificates) == 0 && c.Accept.GetCertificate == nil && c.Accept.GetConfigForClient == nil:
		return errors.New("TLS.Accept has no certificate")
	case len(c.Dial.Certificates) == 0 && c.Dial.GetClientCertificate == nil:
		return errors.New("TLS.Dial has no certificate; other members would reject this one")
	}
	if c.Accept.GetConfigForClient == nil {
		if _, err := serverConfig(c.Accept); err != nil {
			return err
		}
	}
	_, err := clientConfig(c.Dial, "")
	return err
}

// IsStrict reports whether every connection has a certificate that a CA has signed. It is false for nil.
func (c *TLS) IsStrict() bool { return c != nil && !c.OrClear && !c.Unverified }

// serverConfig returns a copy of c for accepted connections. It requires a verified client certificate.
func serverConfig(c *tls.Config) (*tls.Config, error) {
	c = baseConfig(c)
	c.GetConfigForClient = nil
	c.NextProtos = append(c.NextProtos, "http/1.1") // see serveHTTP
	verifies := c.VerifyConnection != nil || c.VerifyPeerCertificate != nil
	if c.ClientAuth == tls.RequireAnyClientCert && verifies {
		return c, nil
	}
	c.ClientAuth = tls.RequireAndVerifyClientCert
	if c.ClientCAs == nil {
		c.ClientCAs = c.RootCAs
	}
	if c.ClientCAs == nil {
		// crypto/tls would trust every CA in the system's root store.
		return nil, errors.New("TLS.Accept has neither ClientCAs nor RootCAs; set one to the trusted CAs")
	}
	return c, nil
}

// clientConfig returns a copy of c for dialing address.
func clientConfig(c *tls.Config, address string) (*tls.Config, error) {
	c = baseConfig(c)
	if c.ServerName == "" {
		c.ServerName = certifiedName(address)
	}
	verify, name := c.VerifyConnection, c.ServerName
	if verify != nil {
		c.VerifyConnection = func(s tls.ConnectionState) error {
			s.ServerName = name // crypto/tls leaves it empty if it is an IP address
			return verify(s)
		}
	}
	switch {
	case c.InsecureSkipVerify && verify == nil && c.VerifyPeerCertificate == nil:
		return nil, errors.New("TLS.Dial sets InsecureSkipVerify and has no verification callback: this member would " +
			"trust any peer")
	case !c.InsecureSkipVerify && c.RootCAs == nil:
		return nil, errors.New("TLS.Dial has no RootCAs; set it to the trusted CAs")
	}
	return c, nil
}

// baseConfig returns a copy of c with the settings that both sides of a connection share.
func baseConfig(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.NextProtos = []string{tlsProtocol}
	if c.MinVersion == 0 && c.MaxVersion == 0 {
		c.MinVersion = tls.VersionTLS13
	}
	// A resumed session could belong to a certificate that has since been revoked.
	c.SessionTicketsDisabled, c.ClientSessionCache = true, nil
	// The outbox batches small packets into one write. They should share a TLS record, too.
	c.DynamicRecordSizingDisabled = true
	markRejections(c)
	return c
}

// markRejections makes tlserr.IsUntrusted recognize the errors of c's callbacks, which crypto/tls returns unchanged.
func markRejections(c *tls.Config) {
	if verify := c.VerifyConnection; verify != nil {
		c.VerifyConnection = func(s tls.ConnectionState) error { return tlserr.Untrusted(verify(s)) }
	}
	if verify := c.VerifyPeerCertificate; verify != nil {
		c.VerifyPeerCertificate = func(raw [][]byte, chains [][]*x509.Certificate) error {
			return tlserr.Untrusted(verify(raw, chains))
		}
	}
}

// secured returns n with its connections secured as c specifies. onPlaintext is called with the cause when a dial falls
// back to plaintext.
func (n network) secured(c *TLS, onPlaintext func(address string, cause error)) network {
	if c == nil {
		return n
	}
	dialPlain := n.dial
	n.dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := c.dial(ctx, dialPlain, address)
		if !c.allowsPlaintextAfter(err) || ctx.Err() != nil {
			return conn, err
		}
		onPlaintext(address, err)
		return dialPlain(ctx, address)
	}
	n.handshake = c.ServerHandshake
	return n
}

// allowsPlaintextAfter reports whether a dial that returned err may be repeated without TLS.
func (c *TLS) allowsPlaintextAfter(err error) bool {
	return c.OrClear && errors.Is(err, errTLSHandshake)
}

// dial returns a connection whose two ends have accepted each other's certificates.
func (c *TLS) dial(
	ctx context.Context, dialPlain func(context.Context, string) (net.Conn, error), address string,
) (net.Conn, error) {
	config, err := clientConfig(c.Dial, address)
	if err != nil {
		return nil, err
	}
	raw, err := dialPlain(ctx, address)
	if err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok && c.OrClear {
		// A member without TLS may be slow to fail the handshake, so leave time for a plaintext retry.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	conn := &secureConn{Conn: tls.Client(raw, config)}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	err = conn.handshake(ctx)
	if err == nil {
		err = conn.awaitCertified()
	}
	if !stop() {
		err = errTLSTimeout
	}
	if isClosedByPeer(err) {
		err = errTLSAborted
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("%w: %w", errTLSHandshake, normalizeTLSError(err))
	}
	return conn, nil
}

func (c *secureConn) awaitCertified() error {
	var b [1]byte
	if _, err := c.Read(b[:]); err != nil {
		return err
	}
	if b[0] != certified {
		return fmt.Errorf("it uses an unknown protocol that starts with %#x", b[0])
	}
	return nil
}

// ServerHandshake performs the server-side handshake on conn, which must have a deadline, and returns the connection
// from which to read the hello. It returns a connection even with an error, and the caller must close that one.
func (c *TLS) ServerHandshake(conn net.Conn) (net.Conn, error) {
	first := make([]byte, 1)
	if _, err := conn.Read(first); isClosedByPeer(err) {
		return conn, errNoHandshake
	} else if err != nil {
		return conn, err
	}
	conn = &prefixedConn{conn, first}
	switch {
	case first[0] == tlsHandshakeByte:
	case c.OrClear:
		return conn, nil
	default:
		return conn, errTLSRequired
	}
	offersOnlyHTTP2 := false
	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered := hello.SupportedProtos
		offersOnlyHTTP2 = slices.Contains(offered, "h2") && !slices.Contains(offered, "http/1.1")
		config := c.Accept
		if config.GetConfigForClient != nil {
			current, err := config.GetConfigForClient(hello)
			if err != nil {
				return nil, err
			}
			if current != nil {
				config = current
			}
		}
		return serverConfig(config)
	}}
	secure := &secureConn{Conn: tls.Server(conn, config)}
	if err := secure.handshake(context.Background()); err != nil {
		if offersOnlyHTTP2 {
			err = fmt.Errorf("%w: %w", err, errGRPC)
		} else if isClosedByPeer(err) { // a dialer that rejects the certificate sends an alert instead
			err = fmt.Errorf("%w: %w", errNoHandshake, unwrapOpError(err))
		}
		return secure, fmt.Errorf("%w: %w", errTLSHandshake, normalizeTLSError(err))
	}
	if secure.ConnectionState().NegotiatedProtocol != tlsProtocol {
		return secure, nil // an HTTP client would mistake the byte for the start of a response
	}
	_, err := secure.Write([]byte{certified})
	if isClosedByPeer(err) {
		err = errNoHandshake
	}
	return secure, err
}

// errTLSHandshake is wrapped by the error of a failed TLS handshake.
var errTLSHandshake = errors.New("TLS handshake failed")

var (
	errTLSAborted       = errors.New("it aborted the TLS handshake; it may not have TLS enabled")
	errTLSTimeout       = errors.New("TLS handshake timed out")
	errWrongCertificate = errors.New("its certificate is not valid")
)

// The errors for a connection on which only one side uses TLS.
var (
	errTLSRequired = errors.New("it does not use TLS, but this member requires it: enable TLS on both or neither")
	errTLSDisabled = errors.New("it uses TLS, but this member does not: enable TLS on both or neither")
)

// normalizeTLSError gives the same cause the same text every time, and says which side detected it.
func normalizeTLSError(err error) error {
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "remote error" {
		return fmt.Errorf("it rejected this member: remote error: %w", op.Err)
	}
	if r := (tls.RecordHeaderError{}); errors.As(err, &r) {
		return errors.New("it does not use TLS")
	}
	if c := (x509.CertificateInvalidError{}); errors.As(err, &c) && c.Reason == x509.Expired {
		return tlserr.Untrusted(fmt.Errorf("its certificate is expired or not yet valid: it is valid from %v to %v",
			c.Cert.NotBefore, c.Cert.NotAfter))
	}
	return unwrapOpError(err)
}

// secureConn is a connection with TLS.
type secureConn struct {
	*tls.Conn
	unwatch func() // nil until the handshake has ended
}

// handshake runs the TLS handshake. From then on, the revocation of the peer's certificate closes the connection.
func (c *secureConn) handshake(ctx context.Context) (err error) {
	c.unwatch, err = certwatch.Handshake(ctx, c.Conn, certwatch.KeepExpired)
	return err
}

// Close closes the underlying connection at once. tls.Conn.Close may block on a peer that does not read, and
// connections are closed while locks are held.
func (c *secureConn) Close() error {
	if c.unwatch != nil {
		c.unwatch()
	}
	return c.NetConn().Close()
}

// prefixedConn is a connection that replays the bytes already read from it.
type prefixedConn struct {
	net.Conn
	read []byte
}

func (c *prefixedConn) Read(b []byte) (int, error) {
	if len(c.read) > 0 {
		n := copy(b, c.read)
		c.read = c.read[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

func isSecure(conn net.Conn) bool {
	_, ok := withoutKeys(conn).(*secureConn)
	return ok
}

// verify returns an error if TLS.VerifyMember rejects the certificate of conn's other end for this member ID.
func (t *Transport) verify(conn net.Conn, member raft.NodeID) error {
	c, ok := withoutKeys(conn).(*secureConn)
	if !ok || t.config.TLS.VerifyMember == nil {
		return nil
	}
	if err := t.config.TLS.VerifyMember(member, c.ConnectionState().PeerCertificates[0]); err != nil {
		return fmt.Errorf("%w for member %x: %w", errWrongCertificate, uint64(member), err)
	}
	return nil
}
