package certdir

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
)

// File is a file with at least one certificate.
type File struct {
	Path  string
	Chain []*x509.Certificate
}

// Verify verifies each certificate against the CAs among the files, and against its key.
func Verify(files []File, warnf func(string, ...any)) (errs []error) {
	var cas []*x509.Certificate
	for _, f := range files {
		if f.Chain[0].IsCA {
			cas = append(cas, f.Chain...)
		}
	}
	for _, f := range files {
		leaf := f.Chain[0]
		switch {
		case time.Now().Before(leaf.NotBefore):
			// It may have been issued ahead of a rotation.
			warnf("%s is not valid until %v: check the clocks", f.Path, leaf.NotBefore)
		case leaf.IsCA, time.Now().After(leaf.NotAfter): // the caller reports an expiry
		default:
			errs = append(errs, f.verifyKey(warnf), f.verifyIssuer(cas, warnf))
		}
	}
	return errs
}

// verifyKey checks NAME.key, if this user can read one beside NAME.crt.
func (f File) verifyKey(warnf func(string, ...any)) error {
	_, err := certs.Load(certs.Config{Cert: f.Path, Key: strings.TrimSuffix(f.Path, filepath.Ext(f.Path)) + ".key"})
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
	case tlserr.IsKeyMismatch(err):
		return err
	default: // a key with a password, or in a hardware token, may be meant for another program
		warnf("failed to verify the key of %s: %v", f.Path, err)
	}
	return nil
}

func (f File) verifyIssuer(cas []*x509.Certificate, warnf func(string, ...any)) error {
	_, err := f.Chain[0].Verify(x509.VerifyOptions{
		Roots: rehearsal.Pool(cas), Intermediates: rehearsal.Pool(f.Chain[1:]),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err == nil || len(cas) == 0 {
		return nil
	}
	err = fmt.Errorf("%s is not trusted by the listed CAs: %w; add its CA, or issue it again", f.Path, err)
	issuer := f.Chain[len(f.Chain)-1].RawIssuer
	if slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return bytes.Equal(ca.RawSubject, issuer) }) {
		return err
	}
	// A directory such as kubeadm's also has certificates whose CA is elsewhere.
	warnf("%v", err)
	return nil
}

// Hosts returns the DNS names and IP addresses that a certificate is valid for.
func Hosts(cert *x509.Certificate) []string {
	hosts := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}
