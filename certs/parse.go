package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

var errNoCertificate = errors.New("no PEM certificate found")

// Read returns the certificates in a PEM file, parsed as Load does. It returns none for a file that has only keys.
func Read(path string) ([]*x509.Certificate, error) {
	file, err := bounded.ReadFile(path, bounded.CertificateBytesMax)
	if err != nil {
		return nil, fmt.Errorf("certs: %w", err)
	}
	all, err := parseCertificates(file)
	if err != nil {
		return nil, fmt.Errorf("certs: %s: %w", path, err)
	}
	return all, nil
}

// parseCertificates parses concatenated certificates.
func parseCertificates(file []byte) (all []*x509.Certificate, err error) {
	blocks, err := parsePEM(file)
	if err != nil {
		return nil, err
	}
	if len(blocks) == 0 {
		return nil, errNoCertificate
	}
	for _, block := range blocks {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(all)+1, err)
		}
		all = append(all, cert)
	}
	return all, nil
}

// parsePair parses a certificate and its key.
func parsePair(files [][]byte) (*tls.Certificate, error) {
	chain, err := parsePEM(files[0])
	if err != nil {
		return nil, fmt.Errorf("the certificate: %w", err)
	}
	key, err := parsePEM(files[1])
	if err != nil {
		return nil, fmt.Errorf("the key: %w", err)
	}
	if slices.ContainsFunc(key, hasPassword) {
		return nil, errPassword
	}
	pair, err := tls.X509KeyPair(encodePEM(chain), encodePEM(key))
	if err != nil {
		return nil, err
	}
	return &pair, nil
}

// parseCAs parses one or more CA certificates.
func parseCAs(files [][]byte) (*x509.CertPool, error) {
	all, err := parseCertificates(files[0])
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, errNoCertificate
	}
	pool := x509.NewCertPool()
	for _, cert := range all {
		pool.AddCert(cert)
	}
	return pool, nil
}

// revocations is the set of revoked certificates, keyed by issuer name and serial number.
type revocations map[[2]string]bool

// parseRevoked parses one CRL in DER, or several in PEM.
func parseRevoked(files [][]byte) (revocations, error) {
	blocks, err := parsePEM(files[0])
	if err != nil {
		return nil, err
	}
	var lists [][]byte
	for _, block := range blocks {
		lists = append(lists, block.Bytes)
	}
	if len(lists) == 0 {
		lists = [][]byte{files[0]}
	}
	all := revocations{}
	for _, der := range lists {
		list, err := x509.ParseRevocationList(der)
		if err != nil {
			return nil, fmt.Errorf("not a version 2 certificate revocation list (CRL): %w", err)
		}
		for _, entry := range list.RevokedCertificateEntries {
			all[[2]string{list.Issuer.String(), entry.SerialNumber.String()}] = true
		}
	}
	return all, nil
}

func (r revocations) has(cert *x509.Certificate) bool {
	return r[[2]string{cert.Issuer.String(), cert.SerialNumber.String()}]
}
