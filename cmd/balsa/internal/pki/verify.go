package pki

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
)

// certFile is a file with at least one certificate.
type certFile struct {
	path  string
	chain []*x509.Certificate
}

// verifyFiles verifies each certificate against the CAs among the files, and against its key.
func verifyFiles(files []certFile, warnings io.Writer) (errs []error) {
	var cas []*x509.Certificate
	for _, f := range files {
		if f.chain[0].IsCA {
			cas = append(cas, f.chain...)
		}
	}
	for _, f := range files {
		leaf := f.chain[0]
		switch {
		case time.Now().Before(leaf.NotBefore):
			// It may have been issued ahead of a rotation.
			cli.Warnf(warnings, "%s is not valid until %v: check the clocks", f.path, leaf.NotBefore)
		case leaf.IsCA, time.Now().After(leaf.NotAfter): // showCerts reports an expiry
		default:
			errs = append(errs, f.verifyKey(warnings), f.verifyIssuer(cas, warnings))
		}
	}
	return errs
}

// verifyKey checks NAME.key, if this user can read one beside NAME.crt.
func (f certFile) verifyKey(warnings io.Writer) error {
	_, err := certs.Load(certs.Config{Cert: f.path, Key: strings.TrimSuffix(f.path, filepath.Ext(f.path)) + ".key"})
	switch {
	case err == nil, errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
	case tlserr.IsKeyMismatch(err):
		return err
	default: // a key with a password, or in a hardware token, may be meant for another program
		cli.Warnf(warnings, "failed to verify the key of %s: %v", f.path, err)
	}
	return nil
}

func (f certFile) verifyIssuer(cas []*x509.Certificate, warnings io.Writer) error {
	_, err := f.chain[0].Verify(x509.VerifyOptions{
		Roots: rehearsal.Pool(cas), Intermediates: rehearsal.Pool(f.chain[1:]),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err == nil || len(cas) == 0 {
		return nil
	}
	err = fmt.Errorf("%s is not trusted by the listed CAs: %w; add its CA, or issue it again", f.path, err)
	issuer := f.chain[len(f.chain)-1].RawIssuer
	if slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return bytes.Equal(ca.RawSubject, issuer) }) {
		return err
	}
	// A directory such as kubeadm's also has certificates whose CA is elsewhere.
	cli.Warnf(warnings, "%v", err)
	return nil
}
