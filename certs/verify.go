package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// verifyServer verifies the server's certificate, as crypto/tls would.
func (c Config) verifyServer(cas *x509.CertPool, state tls.ConnectionState) error {
	if c.TrustAnybody {
		return nil
	}
	if state.ServerName == "" { // Verify would accept any server's certificate
		return errors.New("certs: no server name to verify the server's certificate against")
	}
	_, err := verifyChain(state.PeerCertificates, x509.VerifyOptions{Roots: cas, DNSName: state.ServerName})
	return err
}

// verifyChain verifies a certificate, which is followed by its intermediates.
func verifyChain(presented []*x509.Certificate, options x509.VerifyOptions) ([][]*x509.Certificate, error) {
	options.Intermediates = x509.NewCertPool()
	for _, cert := range presented[1:] {
		options.Intermediates.AddCert(cert)
	}
	return presented[0].Verify(options)
}

// verifyMember rejects a client-only certificate if a member is required.
func (c Config) verifyMember(state tls.ConnectionState) error {
	if !c.Members || c.TrustAnybody || slices.ContainsFunc(state.VerifiedChains, isForServers) {
		return nil
	}
	if len(state.PeerCertificates) == 0 {
		return errors.New("certs: the peer presented no certificate")
	}
	return fmt.Errorf("certs: the certificate of %s is valid only for client authentication; a member also needs "+
		"server authentication",
		state.PeerCertificates[0].Subject)
}

// isForServers reports whether a whole chain allows server authentication. No extended key usage allows everything.
func isForServers(chain []*x509.Certificate) bool {
	return !slices.ContainsFunc(chain, func(cert *x509.Certificate) bool {
		return len(cert.ExtKeyUsage)+len(cert.UnknownExtKeyUsage) > 0 &&
			!slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth) &&
			!slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageAny)
	})
}

// verify makes the checks of the peer's certificates that crypto/tls does not.
func (c Config) verify(revoked revocations, state tls.ConnectionState) error {
	for _, cert := range state.PeerCertificates {
		if revoked.has(cert) {
			return fmt.Errorf("certs: the certificate of %s with serial number %x is revoked",
				cert.Subject, cert.SerialNumber)
		}
	}
	if len(c.CommonNames)+len(c.HostNames) == 0 {
		return nil
	}
	if len(state.PeerCertificates) == 0 {
		return fmt.Errorf("certs: no certificate with one of the allowed names %q",
			slices.Concat(c.CommonNames, c.HostNames))
	}
	return c.verifyName(state.PeerCertificates[0])
}

func (c Config) verifyName(cert *x509.Certificate) error {
	if len(c.CommonNames) > 0 {
		if slices.Contains(c.CommonNames, cert.Subject.CommonName) {
			return nil
		}
		return fmt.Errorf("certs: the certificate's common name is %q, not one of %q",
			cert.Subject.CommonName, c.CommonNames)
	}
	if slices.ContainsFunc(c.HostNames, func(name string) bool { return cert.VerifyHostname(name) == nil }) {
		return nil
	}
	return fmt.Errorf("certs: the certificate is valid for %q %v, not for one of %q", cert.DNSNames, cert.IPAddresses,
		c.HostNames)
}
