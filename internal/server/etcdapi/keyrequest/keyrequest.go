// Package keyrequest is the request with which a server that has lost its data directory has its new peer key pinned
// (ADR 47). It goes to a peer port, on a connection on which both sides have proved a key: see peerquery.DialWithKey.
// The request and its response are one JSON object each.
package keyrequest

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
)

// messageBytesMax bounds a request and a response. A longer one closes the connection.
const messageBytesMax = 64 << 10

// Request asks to pin the key that its sender has proved. It has the credentials that the client port would get.
type Request struct {
	Member uint64 `json:"member"`
	// IsDryRun only checks the credentials. It needs the key that the member has now.
	IsDryRun bool `json:"dry_run,omitzero"`

	User     string `json:"user,omitzero"`
	Password string `json:"password,omitzero"`

	Certificates [][]byte `json:"certificates,omitzero"` // a chain in DER, which starts with the sender's
	Signature    []byte   `json:"signature,omitzero"`    // by the first of them: see signedText
}

// response is a gRPC status, so that callers treat it like one from the client port.
type response struct {
	Code    *codes.Code `json:"code"`
	Message string      `json:"message,omitzero"`
}

// Send returns the member's verdict as a gRPC status. If there is none, the code is Unavailable.
func Send(ctx context.Context, conn io.ReadWriteCloser, r Request) error {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var verdict response
	err := json.NewEncoder(conn).Encode(r)
	if err == nil {
		err = decode(conn, &verdict)
	}
	if err != nil || verdict.Code == nil {
		return status.Errorf(codes.Unavailable, "no response to the request for a peer key: %v", err)
	}
	return status.Error(*verdict.Code, verdict.Message)
}

// Serve reads one request, and responds with the gRPC status that decide returns.
func Serve(conn io.ReadWriter, decide func(Request) error) {
	var r Request
	if decode(conn, &r) != nil {
		return
	}
	verdict := status.Convert(decide(r))
	json.NewEncoder(conn).Encode(response{new(verdict.Code()), verdict.Message()}) // if that fails, the sender retries
}

func decode(from io.Reader, message any) error {
	return json.NewDecoder(bounded.NewReader(from, "the message", messageBytesMax)).Decode(message)
}

// signedText names the key, so a signature is useless to any server that lacks its private half.
func signedText(member uint64, key peerkey.Key) []byte {
	return fmt.Appendf(nil, "balsa-key-request: pin the peer key %s for member %x", key, member)
}

// schemeOf returns how a certificate's key signs.
func schemeOf(key crypto.PublicKey) (crypto.SignerOpts, x509.SignatureAlgorithm) {
	switch key.(type) {
	case *rsa.PublicKey:
		return &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash, Hash: crypto.SHA256}, x509.SHA256WithRSAPSS
	case *ecdsa.PublicKey:
		return crypto.SHA256, x509.ECDSAWithSHA256
	}
	return crypto.Hash(0), x509.PureEd25519
}

// Sign adds the certificate that dialer presents to a server, if it has one. dialer may be nil.
func (r *Request) Sign(dialer *tls.Config, key peerkey.Key) error {
	if dialer == nil || dialer.GetClientCertificate == nil {
		return nil
	}
	pair, err := dialer.GetClientCertificate(nil)
	if err != nil {
		return err
	}
	signer, ok := pair.PrivateKey.(crypto.Signer)
	if !ok {
		return nil
	}
	options, _ := schemeOf(signer.Public())
	r.Certificates = pair.Certificate
	r.Signature, err = crypto.SignMessage(signer, rand.Reader, signedText(r.Member, key), options)
	return err
}

// ErrCertificate starts the text of the error for a certificate that Verify rejects.
var ErrCertificate = status.Error(codes.Unauthenticated, "balsa: the client certificate is rejected")

// Verify applies the rules of a client port, whose configuration is acceptor, to the request's certificate. It also
// accepts a certificate that is for servers only, if that is valid for one of the member's hosts. Such a certificate
// names no user, so the returned state lacks it.
func (r *Request) Verify(acceptor *tls.Config, key peerkey.Key, hosts []string) (tls.ConnectionState, error) {
	state, isClient, err := r.verify(acceptor, key, hosts)
	if err != nil {
		return tls.ConnectionState{}, status.Errorf(codes.Unauthenticated, "%s: %v",
			status.Convert(ErrCertificate).Message(), err)
	}
	//mutant:false server-certificate-names-a-user
	if !isClient {
		return tls.ConnectionState{}, nil
	}
	return state, nil
}

func (r *Request) verify(
	acceptor *tls.Config, key peerkey.Key, hosts []string,
) (state tls.ConnectionState, isClient bool, err error) {
	if acceptor.GetConfigForClient != nil {
		if acceptor, err = acceptor.GetConfigForClient(nil); err != nil {
			return state, false, err
		}
	}
	if acceptor == nil || acceptor.ClientCAs == nil { // crypto/x509 would trust the system's roots
		return state, false, errors.New("this member has no --trusted-ca-file")
	}
	if state.PeerCertificates, err = r.signers(key); err != nil {
		return state, false, err
	}
	state.VerifiedChains, isClient, err = verifyChain(state.PeerCertificates, acceptor.ClientCAs, hosts)
	if err != nil {
		return state, false, err
	}
	if acceptor.VerifyConnection != nil { // revocations, and the allowed names
		err = acceptor.VerifyConnection(state)
	}
	return state, isClient, err
}

// signers returns the request's certificates, if the first has signed the key.
func (r *Request) signers(key peerkey.Key) ([]*x509.Certificate, error) {
	chain, err := x509.ParseCertificates(slices.Concat(r.Certificates...))
	if err != nil {
		return nil, err
	}
	if len(chain) == 0 {
		return nil, errors.New("the server has sent none")
	}
	_, algorithm := schemeOf(chain[0].PublicKey)
	return chain, chain[0].CheckSignature(algorithm, signedText(r.Member, key), r.Signature)
}

func verifyChain(
	presented []*x509.Certificate, cas *x509.CertPool, hosts []string,
) (chains [][]*x509.Certificate, isClient bool, err error) {
	leaf, options := presented[0], x509.VerifyOptions{Roots: cas, Intermediates: x509.NewCertPool()}
	for _, intermediate := range presented[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if chains, err = leaf.Verify(options); err == nil {
		return chains, true, nil
	}
	options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if chains, err = leaf.Verify(options); err != nil {
		return nil, false, err
	}
	//mutant:false any-server-certificate-replaces-a-member
	if !slices.ContainsFunc(hosts, func(host string) bool { return leaf.VerifyHostname(host) == nil }) {
		return nil, false, fmt.Errorf("it is for servers only, and for none of the member's hosts, %q", hosts)
	}
	return chains, false, nil
}
