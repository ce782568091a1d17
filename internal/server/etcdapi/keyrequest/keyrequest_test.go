package keyrequest

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newKey() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// issue returns a self-signed certificate if ca is nil.
func issue(ca *tls.Certificate, key crypto.Signer, template x509.Certificate) *tls.Certificate {
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: &template, PrivateKey: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, &template, ca.Leaf, key.Public(), ca.PrivateKey))
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

func newCA(parent *tls.Certificate, name string) *tls.Certificate {
	return issue(parent, newKey(), x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
	})
}

func trusting(ca *tls.Certificate) *tls.Config {
	c := &tls.Config{ClientCAs: x509.NewCertPool()}
	c.ClientCAs.AddCert(ca.Leaf)
	return c
}

func signedBy(pair *tls.Certificate) Request {
	r := Request{Member: 3}
	must(0, r.Sign(&tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil },
	}, "new"))
	return r
}

func TestVerify(t *testing.T) {
	const user, host, rejected = "as a user", "as the host", "rejected"
	ca := newCA(nil, "ca")
	valid := func(usage x509.ExtKeyUsage, name string) x509.Certificate {
		return x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{usage}, DNSNames: []string{name}}
	}
	server, client := valid(x509.ExtKeyUsageServerAuth, "c"), valid(x509.ExtKeyUsageClientAuth, "x")
	expired, forCode := server, valid(x509.ExtKeyUsageCodeSigning, "c")
	expired.NotAfter = time.Now().Add(-time.Hour)
	_, edwards, _ := ed25519.GenerateKey(rand.Reader)
	rsaKey := must(rsa.GenerateKey(rand.Reader, 1024))
	intermediate := newCA(ca, "intermediate")
	chained := issue(intermediate, newKey(), server)
	chained.Certificate = append(chained.Certificate, intermediate.Leaf.Raw)
	own, stolen := issue(ca, newKey(), server), issue(ca, newKey(), server)
	stolen.PrivateKey = newKey()
	forOther := signedBy(own)
	forOther.Member++
	revoking := trusting(ca)
	revoking.VerifyConnection = func(tls.ConnectionState) error { return errors.New("revoked") }
	for name, test := range map[string]struct {
		request  Request
		acceptor *tls.Config
		want     string
	}{
		"a client's":         {signedBy(issue(ca, newKey(), client)), trusting(ca), user},
		"the member's":       {signedBy(own), trusting(ca), host},
		"RSA":                {signedBy(issue(ca, rsaKey, server)), trusting(ca), host},
		"Ed25519":            {signedBy(issue(ca, edwards, server)), trusting(ca), host},
		"an intermediate CA": {signedBy(chained), trusting(ca), host},
		"another server's": {
			signedBy(issue(ca, newKey(), valid(x509.ExtKeyUsageServerAuth, "x"))), trusting(ca), rejected,
		},
		"for code":                {signedBy(issue(ca, newKey(), forCode)), trusting(ca), rejected},
		"expired":                 {signedBy(issue(ca, newKey(), expired)), trusting(ca), rejected},
		"another CA":              {signedBy(own), trusting(newCA(nil, "ca")), rejected},
		"no CA":                   {signedBy(own), &tls.Config{}, rejected},
		"revoked":                 {signedBy(own), revoking, rejected},
		"without its private key": {signedBy(stolen), trusting(ca), rejected},
		"for another member":      {forOther, trusting(ca), rejected},
		"none":                    {signedBy(&tls.Certificate{}), trusting(ca), rejected},
	} {
		state, err := test.request.Verify(test.acceptor, "new", []string{"b", "c"})
		got := host
		if err != nil && strings.HasPrefix(err.Error(), ErrCertificate.Error()) {
			got = rejected
		} else if len(state.VerifiedChains) > 0 {
			got = user
		}
		if got != test.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, test.want)
		}
		if _, err := test.request.Verify(test.acceptor, "another key", []string{"c"}); err == nil {
			t.Errorf("%s: the signature is valid for another key", name)
		}
	}
}

type fakeConn struct {
	io.Reader
	io.Writer
	io.Closer
}

// TestOnlyAVerdictSucceeds: the code of success is zero, as is that of a missing field.
func TestOnlyAVerdictSucceeds(t *testing.T) {
	for text, want := range map[string]codes.Code{
		`{"code":0}`: codes.OK, `{"code":7,"message":"x"}`: codes.PermissionDenied,
		``: codes.Unavailable, `{}`: codes.Unavailable, `null`: codes.Unavailable,
		`{"code":0,"message":"` + strings.Repeat("x", messageBytesMax) + `"}`: codes.Unavailable,
	} {
		conn := fakeConn{strings.NewReader(text), io.Discard, io.NopCloser(nil)}
		if got := status.Code(Send(t.Context(), conn, Request{})); got != want {
			t.Errorf("%.30s: got %v, want %v", text, got, want)
		}
	}
}

// FuzzServe: anybody who reaches a peer port can send a request.
func FuzzServe(f *testing.F) {
	ca := newCA(nil, "ca")
	f.Add(must(json.Marshal(signedBy(issue(ca, newKey(), x509.Certificate{})))))
	f.Fuzz(func(t *testing.T, data []byte) {
		Serve(fakeConn{bytes.NewReader(data), io.Discard, nil}, func(r Request) error {
			_, err := r.Verify(trusting(ca), "another key", []string{"c"})
			if err == nil {
				t.Errorf("accepted: %s", data)
			}
			return err
		})
	})
}
