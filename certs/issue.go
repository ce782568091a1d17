package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// CA is a certificate authority.
type CA struct {
	PEM  // the CA's own certificate and key
	cert *x509.Certificate
	key  crypto.PrivateKey
}

// PEM is a PEM-encoded certificate and its private key.
type PEM struct{ Cert, Key []byte }

// Request describes a certificate to issue. The certificate is valid for both server and client authentication, or only
// for client authentication if there are no hosts.
type Request struct {
	CommonName string
	Hosts      []string // names and IP addresses
	Valid      time.Duration
}

// clockSkew is how far another host's clock may be behind that of the issuer.
const clockSkew = 5 * time.Minute

// NewCA creates a CA.
func NewCA(name string, valid time.Duration) (*CA, error) {
	template := newTemplate(Request{CommonName: name, Valid: valid}, time.Now())
	template.IsCA, template.KeyUsage = true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
	files, key, err := sign(template, template, nil)
	if err != nil {
		return nil, err
	}
	return newCA(files, key)
}

// LoadCA reads an existing CA.
func LoadCA(cert, key string) (*CA, error) {
	certPEM, err := bounded.ReadFile(cert, bounded.CertificateBytesMax)
	keyPEM, err2 := bounded.ReadFile(key, bounded.CertificateBytesMax)
	if err := errors.Join(err, err2); err != nil {
		return nil, fmt.Errorf("certs: %w", err)
	}
	pair, err := parsePair([][]byte{certPEM, keyPEM})
	if err != nil {
		return nil, fmt.Errorf("certs: %s and %s: %w", cert, key, err)
	}
	if !pair.Leaf.IsCA {
		return nil, fmt.Errorf("certs: %s is not a CA certificate", cert)
	}
	return &CA{PEM{certPEM, keyPEM}, pair.Leaf, pair.PrivateKey}, nil
}

func newCA(files PEM, key crypto.PrivateKey) (*CA, error) {
	block, _ := pem.Decode(files.Cert)
	cert, err := x509.ParseCertificate(block.Bytes)
	return &CA{files, cert, key}, err
}

// Issue generates a key and signs a certificate for it. The certificate expires no later than the CA's.
func (ca *CA) Issue(r Request) (PEM, error) {
	template := newTemplate(r, time.Now())
	if len(r.Hosts) == 0 {
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	return ca.issue(template)
}

// Renew is Issue for the subject, the alternative names and the extended key usages of an existing certificate.
func (ca *CA) Renew(old *x509.Certificate, valid time.Duration) (PEM, error) {
	template := newTemplate(Request{CommonName: old.Subject.CommonName, Valid: valid}, time.Now())
	template.RawSubject = old.RawSubject
	template.DNSNames, template.IPAddresses = old.DNSNames, old.IPAddresses
	template.URIs, template.EmailAddresses = old.URIs, old.EmailAddresses
	template.ExtKeyUsage, template.UnknownExtKeyUsage = old.ExtKeyUsage, old.UnknownExtKeyUsage
	return ca.issue(template)
}

func (ca *CA) issue(template *x509.Certificate) (PEM, error) {
	if template.NotAfter.After(ca.cert.NotAfter) {
		template.NotAfter = ca.cert.NotAfter
	}
	files, _, err := sign(template, ca.cert, ca.key)
	return files, err
}

// selfSigned generates a self-signed certificate.
func selfSigned(r Request, now time.Time) (PEM, error) {
	template := newTemplate(r, now)
	files, _, err := sign(template, template, nil)
	return files, err
}

func newTemplate(r Request, now time.Time) *x509.Certificate {
	template := &x509.Certificate{ // CreateCertificate generates the serial number
		Subject:   pkix.Name{CommonName: r.CommonName},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(r.Valid),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return template
}

// sign generates a key and a certificate for it. Without parentKey the certificate is self-signed.
func sign(template, parent *x509.Certificate, parentKey crypto.PrivateKey) (PEM, crypto.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return PEM{}, nil, fmt.Errorf("certs: %w", err)
	}
	if parentKey == nil {
		parentKey = key
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, parentKey)
	if err != nil {
		return PEM{}, nil, fmt.Errorf("certs: cannot sign a certificate for %q: %w", template.Subject.CommonName, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return PEM{}, nil, fmt.Errorf("certs: %w", err)
	}
	return PEM{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
	}, key, nil
}
